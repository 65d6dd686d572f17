// The state of the replica, and the list of its keys.

const MOST_KEYS = 100;

const keysReading = new Reading($("map"));
/** The keys whose whole values are shown. */
const opened = new Set();

function showMap() {
  const { keys, bytes, capacity, synchronized, full, durable, store_error, commit_overdue } = status.map;
  setText($("usage"), `${many(keys, "key", "keys")}, ${size(bytes)} of ${size(capacity)}`);
  $("replica").classList.toggle("warn", !synchronized || full || commit_overdue || Boolean(store_error));
  setText($("replica"), [
    synchronized ? "Synchronized" : "Not synchronized yet, so keys may be missing or stale",
    full && "full, so keys are missing",
    store_error ? `cannot be stored: ${store_error}` : durable ? "durable" : "in memory only",
    commit_overdue && "a commit is overdue, so check the disk",
  ].filter(Boolean).join("; "));
  showKeys();
}

async function fetchItems(parameters) {
  const list = await readJson(`kv?${new URLSearchParams({ ...parameters, allow_stale: true })}`);
  return list.items;
}

/** Fetches a whole value, as text or in hexadecimal. `/kv/KEY` would not do, since a browser rewrites a key such as `..`. */
async function fetchValue(key, isBinary) {
  const [item] = await fetchItems({ prefix: key, limit: 1 });
  if (item?.key !== key) return "(deleted)";
  const bytes = "text" in item ? new TextEncoder().encode(item.text) : Uint8Array.from(atob(item.base64), it => it.charCodeAt(0));
  if (!isBinary) return new TextDecoder().decode(bytes);
  return Array.from(bytes, (byte, index) => byte.toString(16).padStart(2, "0") + (index % 32 === 31 ? "\n" : " ")).join("").trimEnd();
}

async function keyRow(it) {
  const key = it.exact_key ?? it.key, isOpen = opened.has(key), action = isOpen ? "Hide" : "Show";
  const button = make("button", { "aria-expanded": isOpen, "aria-label": `${action} the value of ${it.key}` }, action);
  button.onclick = () => {
    if (!opened.delete(key)) opened.add(key);
    keysReading.hurry();
    showKeys();
  };
  // The node has replaced control characters, which in a text are mostly line breaks.
  const preview = it.binary ? make("span", { class: "tag" }, "binary") : it.preview.replaceAll("\ufffd", " ");
  return make("li", { class: "key", "data-id": key },
    make("code", {}, it.key), make("span", {}, preview),
    make("span", { class: "quiet" }, `${it.ephemeral ? "ephemeral, " : ""}${size(it.bytes)}`, button),
    ...isOpen ? [make("pre", { tabindex: 0 }, await fetchValue(key, it.binary))] : []);
}

async function readKeys(prefix) {
  const items = await fetchItems({ prefix, limit: MOST_KEYS + 1, preview: true });
  const rows = await Promise.all(items.slice(0, MOST_KEYS).map(keyRow));
  if (items.length > MOST_KEYS) rows.push(make("li", { class: "quiet" }, "and more; enter a longer prefix"));
  if (!items.length) rows.push(make("li", { class: "quiet" }, prefix ? "No key has this prefix" : "No key yet"));
  update($("keys"), rows);
}

/** Fetches the first keys after a change. */
function showKeys() {
  if (document.hidden) return;
  const prefix = $("prefix").value;
  const version = JSON.stringify([status.peer, status.map.changes, prefix, ...opened]);
  keysReading.refresh(version, () => readKeys(prefix));
}
