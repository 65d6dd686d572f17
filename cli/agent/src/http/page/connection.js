// Follows the status of the node, and knows whether that status is current.

/** The node sends an update at least every 5 s. */
const SILENCE = 10_000;
const RETRY = 3_000;
/** How often a hidden tab refreshes the health in its title and icon. */
const HIDDEN_INTERVAL = 15_000;

/** How far the browser's clock is ahead of the node's. */
const ahead = Date.now() - Number(document.body.dataset.now);

/** The latest status of the node, and when it arrived. */
let status = {};
let heardAt = 0;
/** "connecting", "live", "silent" or "refused". The status is current only while the contact is live. */
let contact = "connecting";
/** The `RequestError` with which the stream of updates has failed to open, if it has. */
let contactError = null;
/** The request for the stream of updates, or null while the page waits to reconnect. */
let attempt = null;
let reconnection;

/** The node's time. It stops when the status is no longer current, so that no age in that status keeps growing. */
const now = () => (contact === "live" ? Date.now() : heardAt) - ahead;

/** Applies a JSON merge patch (RFC 7396). */
function merge(target, patch) {
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete target[key];
    else if (typeof value === "object" && !Array.isArray(value)) merge(target[key] ??= Object.create(null), value);
    else target[key] = value;
  }
  return target;
}

async function connect() {
  closeStream();
  const own = { control: new AbortController(), startedAt: Date.now(), isOpen: false };
  attempt = own;
  const response = await request("updates", { signal: own.control.signal }).catch(error => {
    if (attempt === own) loseContact(error);
  });
  if (!response) return;
  own.isOpen = true;
  const received = {};
  for await (const patch of events(response)) {
    if (attempt !== own) return;
    status = merge(received, patch);
    heardAt = Date.now();
    contact = "live";
    show();
    if (document.hidden) reconnectLater();
  }
  if (attempt === own) loseContact(null);
}

function closeStream() {
  clearTimeout(reconnection);
  attempt?.control.abort();
  attempt = null;
}

function reconnectLater() {
  closeStream();
  reconnection = setTimeout(connect, document.hidden ? HIDDEN_INTERVAL : RETRY);
}

function loseContact(error) {
  contactError = error;
  contact = error?.code === 401 ? "refused" : "silent";
  // Each further request would open the prompt that the user has just cancelled.
  if (contact === "refused") closeStream();
  else reconnectLater();
  show();
}

function checkSilence() {
  if (!attempt || Date.now() - Math.max(heardAt, attempt.startedAt) <= SILENCE) return;
  if (attempt.isOpen || document.hidden) return loseContact(null);
  // The request goes on, since it may wait for the browser's prompt. Aborting it would close the prompt.
  if (contact === "refused") return;
  contact = "silent";
  contactError = null;
}

/** Hidden tabs keep no stream, since all tabs share six connections to a host. */
function followVisibility() {
  if (document.hidden) {
    if (attempt) reconnectLater();
    return;
  }
  if (contact === "live") contact = "connecting";
  connect();
  show();
}

function showContact() {
  const isOld = contact !== "live";
  document.querySelector("main").classList.toggle("stale", isOld);
  $("heard").hidden = !isOld;
  const time = new Date(heardAt).toLocaleTimeString();
  setText($("heard"), `The node was last heard ${duration(Date.now() - heardAt)} ago, at ${time}. The page shows its state at that time.`);
}
