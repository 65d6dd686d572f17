"use strict";
const $ = id => document.getElementById(id);
const ahead = Date.now() - Number(document.body.dataset.now);
const now = () => Date.now() - ahead;

/** In an overlay, a member that has failed affects the headline for this long. */
const NEWS = 10 * 60_000;
const MOST_ROWS = 200;
const MOST_KEYS = 100;
/** A larger matrix of links has signs instead of words. */
const MOST_COLUMNS = 12;
/** The node sends an update at least every 5 s. */
const SILENCE = 10_000;
const RETRY = 3_000;
/** How often a hidden tab refreshes the health in its title and icon. */
const HIDDEN_INTERVAL = 15_000;

let status = {}, heardAt = 0, lostAt = 0, losses = null, samples = [];
/** What the list of keys shows, and when it may be fetched again. */
let listed = null, nextListAt = 0;
/** When the test of reachability that the page shows began. */
let shownTest;
/** The gravest fault of that test, if it has found any. */
let shownFault;
/** The keys whose whole values are shown. */
const opened = new Set();
/** The stream of updates, or null while the page waits to reconnect. */
let updates = null, connectedAt = 0, reconnection;

/** An element. Text is never read as markup. */
function make(name, attributes = {}, ...children) {
  const isDrawn = ["line", "circle", "text", "title", "g"].includes(name);
  const element = isDrawn
    ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/**
 * Makes the children of `parent` equal to `wanted`. Existing nodes are reused, so that the reader's selection, focus and
 * scroll position survive. Nodes are matched by their `data-id`, or else by their order among the nodes of the same kind.
 */
function update(parent, wanted) {
  const identity = node => `${node.nodeName} ${node.dataset?.id}`;
  const spare = new Map();
  for (const node of parent.childNodes) {
    if (!spare.has(identity(node))) spare.set(identity(node), []);
    spare.get(identity(node)).push(node);
  }
  const nodes = wanted.map(model => {
    const node = spare.get(identity(model))?.shift() ?? model;
    if (!node.isEqualNode(model)) (node instanceof Text ? updateText : updateElement)(node, model);
    return node;
  });
  for (const node of [...spare.values()].flat()) node.remove();
  for (const [index, node] of nodes.entries()) {
    if (parent.childNodes[index] === node) continue;
    // Moving a selected row would clear the selection, so the rows before it are taken out, and inserted again later.
    if (getSelection().containsNode(node, true)) while (parent.childNodes[index] !== node) parent.childNodes[index].remove();
    else parent.insertBefore(node, parent.childNodes[index] ?? null);
  }
}

function updateElement(element, model) {
  for (const name of element.getAttributeNames()) if (!model.hasAttribute(name)) element.removeAttribute(name);
  for (const { name, value } of model.attributes) {
    // The content security policy forbids setting the attribute `style` directly.
    if (name === "style") element.style.cssText = value;
    else element.setAttribute(name, value);
  }
  update(element, [...model.childNodes]);
}

/** Keeps the common prefix, so that an address stays selected while the age after it changes. */
function updateText(text, { data }) {
  const old = text.data;
  let common = 0;
  while (common < data.length && old[common] === data[common]) common++;
  text.replaceData(common, old.length, data.slice(common));
}

const setText = (element, text) => update(element, [new Text(text)]);

/** Applies a JSON merge patch (RFC 7396). */
function merge(target, patch) {
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete target[key];
    else if (typeof value === "object" && !Array.isArray(value)) merge(target[key] ??= Object.create(null), value);
    else target[key] = value;
  }
  return target;
}

const isSilent = () => Date.now() - heardAt > SILENCE;
/** The address of the page may contain the token, which `fetch` refuses. */
const url = route => `${location.origin}${location.pathname}${route}`;
const address = peer => peer.split("#")[0];
const many = (count, one, more) => `${count.toLocaleString("en")} ${count === 1 ? one : more}`;
const sum = counts => Object.values(counts).reduce((sum, count) => sum + count, 0);
const sentence = text => text && `${text[0].toUpperCase()}${text.slice(1)}.`;

function duration(milliseconds) {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  for (const [unit, length] of [["d", 86400], ["h", 3600], ["min", 60]])
    if (seconds >= 2 * length) return `${Math.floor(seconds / length)} ${unit}`;
  return `${seconds} s`;
}

/** Replaces the characters that could break a line, or reorder the surrounding text. */
const printable = text => text?.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, "\ufffd");

/** The first of these members, and the number of the others. A name does not reorder the sentence. */
function named([first, ...others]) {
  const name = printable(first.name);
  return (name ? `\u2068${name}\u2069` : address(first.peer)) + (others.length ? ` and ${many(others.length, "other", "others")}` : "");
}

function size(bytes) {
  for (const [unit, length] of [["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10]])
    if (bytes >= length) return `${Number((bytes / length).toPrecision(3))} ${unit}`;
  return many(bytes, "byte", "bytes");
}

/** The health of the cluster: its colour, its sign, a sentence, and possibly what to do. */
function health(members) {
  if (isSilent()) return ["bad", "✕", "The node does not answer"];
  if (Object.values(status.protocols).some(it => it.store_error)) return ["bad", "✕", "A protocol cannot store its state"];
  if (!status.ready && status.stale || status.obstacle) return ["bad", "✕", "This node does not reach its cluster", sentence(status.incomplete)];
  if (status.map.store_error) return ["bad", "✕", "This node cannot store the map"];
  if (status.map.commit_overdue) return ["bad", "✕", "A commit of the map is overdue"];
  if (Object.values(status.protocols).some(it => "panic" in it)) return ["bad", "✕", "A protocol has panicked"];
  // A failed member holds up confirmations for as long as it is on the member list. An overlay has no such list, and no incarnations.
  const listed = members.filter(it => "incarnation" in it || now() - it.changed < NEWS);
  const suspected = listed.filter(it => it.state === "suspected").length, failed = listed.filter(it => it.state === "failed");
  const indirect = members.filter(it => it.indirect);
  const slow = members.filter(it => it.holds_back), clocks = members.filter(it => it.clock_offset_ms);
  const skipped = members.filter(it => it.skipped);
  const troubles = [
    status.stale && `The answers of this node may be stale: ${status.stale.reason}`,
    failed.length && `${many(failed.length, "member has", "members have")} failed`,
    suspected && `${many(suspected, "member is", "members are")} suspected`,
    status.absent.length && `${many(status.absent.length, "member is", "members are")} absent`,
    status.incomplete && !status.absent.length && "This node misses expected members",
    indirect.length && `This node reaches ${named(indirect)} only through others`,
    shownFault && "The latest test of the links has failed",
    status.loses_probes && "This node loses many of its probes",
    slow.length && `Messages are held back by ${named(slow)}`,
    skipped.length && `Publications do not reach ${named(skipped)}`,
    clocks.length && `The clock differs from that of ${named(clocks)}`,
    status.map.full && "This node has no capacity for the whole map",
  ].filter(Boolean);
  const awaited = failed.filter(it => "incarnation" in it);
  const advice = [
    sentence(status.incomplete),
    awaited.length && `Confirmations from all members wait for ${named(awaited)}. Check firewalls first. Restart a member that has crashed, or run “rumormill members forget --failed”.`,
    shownFault && `The test below says: ${shownFault}. Repeat it after a repair.`,
    (indirect.length || status.loses_probes) && "Run “rumormill reachability”, or test the links below.",
  ].filter(Boolean);
  if (troubles.length) return ["warn", "!", troubles.join(", "), advice.join(" ")];
  if (Date.now() - lostAt < 60_000) return ["warn", "!", "Messages were lost"];
  const alive = members.filter(it => it.state === "alive").length;
  return alive === 1 ? ["good", "✓", "Ready, and waiting for others"] : ["good", "✓", `All ${alive.toLocaleString("en")} members are alive`];
}

function show() {
  const order = { suspected: 0, failed: 1, alive: 2, left: 3 };
  const members = Object.values(status.members ?? {});
  members.sort((a, b) => order[a.state] - order[b.state] || a.peer.localeCompare(b.peer, "en", { numeric: true }));
  const [colour, sign, headline, advice = ""] = health(members);
  setText($("advice"), advice);
  $("advice").hidden = !advice;
  setText($("health"), headline);
  setText($("mark"), sign);
  document.body.dataset.health = colour;
  document.title = `${sign} ${printable(status.cluster) ?? "rumormill"}`;
  const fill = { good: "%231a8f56", warn: "%23d07000", bad: "%23cc3028" }[colour];
  document.querySelector("link[rel=icon]").href =
    `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 9 9'><circle cx='4.5' cy='4.5' r='4' fill='${fill}'/></svg>`;
  if (!status.peer) return;
  document.querySelector("main").hidden = false;
  document.querySelector("main").classList.toggle("stale", isSilent());
  const secrecy = !status.encrypted ? "not encrypted" : status.accepts_plaintext ? "encrypted but accepting plaintext" : "encrypted";
  setText($("about"),
    `${address(status.peer)} in the cluster “${printable(status.cluster)}”, ${secrecy}, started ${duration(now() - status.started)} ago`);
  showMembers(members);
  showOverlay(members);
  showMessages();
  showLosses();
  showGauges();
  showServices();
  showReachability();
  showPlacements();
  showProtocols();
  showMap();
}

function showMembers(members) {
  const count = state => members.filter(it => it.state === state).length;
  const states = ["alive", "suspected", "failed", "left"].filter(count);
  setText($("counts"), states.map(state => `${count(state).toLocaleString("en")} ${state}`).join(", "));
  $("filter").hidden = members.length <= 20;
  const wanted = $("filter").value.toLowerCase();
  const text = it => [it.peer, it.name, it.zone, ...Object.entries(it.tags ?? {}).map(tag => tag.join("="))].join(" ");
  const found = members.filter(it => text(it).toLowerCase().includes(wanted));
  const rows = found.slice(0, MOST_ROWS).map(it => {
    const tags = Object.entries(it.tags ?? {}).map(([key, value]) => make("span", { class: "tag" }, `${key}=${value}`));
    if (it.zone) tags.push(make("span", { class: "tag" }, `zone ${it.zone}`));
    // A name that is written from right to left does not reorder what follows it.
    const name = it.name ? [" ", make("bdi", {}, it.name)] : [];
    const note = it.peer === status.peer ? make("span", { class: "quiet" }, "this node") : "";
    const offset = it.clock_offset_ms;
    const troubles = [
      it.indirect && "reachable only through others",
      it.peer === status.peer && status.loses_probes && "loses many probes",
      it.holds_back && "holds back messages",
      it.lagging && "gets publications late",
      it.skipped && "misses publications",
      offset && `clock ${duration(Math.abs(offset))} ${offset > 0 ? "ahead" : "behind"}`,
    ].filter(Boolean).map(text => make("span", { class: "tag trouble" }, text));
    return make("li", { class: `member ${it.state}`, "data-id": it.peer },
      make("span", { class: "state", "aria-hidden": "true" }),
      make("span", {}, make("code", {}, address(it.peer)), ...name, note, ...troubles, ...tags),
      make("span", { class: "quiet" }, make("span", { class: "word" }, it.state), ` ${duration(now() - it.changed)}`));
  });
  if (found.length > MOST_ROWS)
    rows.push(make("li", { class: "quiet" }, `and ${many(found.length - MOST_ROWS, "other", "others")}`));
  update($("members"), rows);
}

/** This node in the middle, its neighbours around it, and the others outside. */
function showOverlay(members) {
  const others = members.filter(it => it.peer !== status.peer)
    .sort((a, b) => a.peer.localeCompare(b.peer, "en", { numeric: true }));
  const rings = [others.filter(it => it.links.neighbor), others.filter(it => !it.links.neighbor)];
  // What all addresses have in common is left out.
  const [hosts, ports] = [/^.*:/, /:\d+$/].map(part => new Set(members.map(it => address(it.peer).match(part)[0])));
  const short = text => hosts.size === 1 ? text.match(/:\d+$/)[0] : ports.size === 1 ? text.replace(/:\d+$/, "") : text;
  const lines = [], dots = [];
  for (const [ring, members] of rings.entries()) {
    const [width, height] = ring ? [170, 122] : rings[1].length ? [115, 78] : [150, 110];
    const size = Math.max(2.5, Math.min(8, 160 / members.length));
    for (const [place, it] of members.entries()) {
      const angle = (place + ring / 2) / members.length * 2 * Math.PI - Math.PI / 2;
      const [x, y] = [width * Math.cos(angle), height * Math.sin(angle)];
      const flows = it.links.source || it.links.subscriber;
      if (!ring) lines.push(make("line", { x1: 0, y1: 0, x2: x, y2: y, class: flows ? "flow" : "" }));
      const title = make("title", {}, `${address(it.peer)} ${it.state}`);
      dots.push(make("circle", { cx: x, cy: y, r: size, class: it.state }, title));
      if (members.length <= 16) {
        dots.push(make("text", { x, y: y + (y < 0 ? -size - 5 : size + 13) }, it.name || short(address(it.peer))));
      }
    }
  }
  const me = make("circle", { cx: 0, cy: 0, r: 10, class: "me" }, make("title", {}, "this node"));
  const picture = make("g", { class: lines.length > 60 ? "many" : "" }, ...lines, ...dots, me);
  $("picture").hidden = !others.length;
  update($("overlay"), [picture]);

  const { incoming, outgoing } = status.counters;
  samples.push([Date.now(), outgoing.sent, incoming.datagrams]);
  while (samples.length > 2 && Date.now() - samples[1][0] > 5000) samples.shift();
  const seconds = (Date.now() - samples[0][0]) / 1000;
  if (seconds > 1) {
    const [sent, received] = [1, 2].map(kind => Math.round((samples.at(-1)[kind] - samples[0][kind]) / seconds));
    setText($("traffic"), `${many(sent, "datagram", "datagrams")} sent and ${received.toLocaleString("en")} received per second`);
  }
}

function showMessages() {
  const messages = Object.entries(status.messages).sort(([, a], [, b]) => b.at - a.at || b.sequence - a.sequence);
  const rows = messages.map(([name, it]) => {
    const row = make("li", { class: "message", "data-id": name },
      make("p", {}, it.text || "(empty)"), make("div", { class: "bar" }, make("i"), make("b")), make("p", { class: "quiet" }));
    // Only the sender learns how far a message has spread.
    const isSender = it.audience !== undefined;
    // The number of members is unknown in an overlay. The message of a lone node waits.
    const isCounted = it.members > 1;
    const share = count => `${Math.min(100, 100 * count / it.members)}%`;
    row.querySelector(".bar").hidden = !isCounted;
    row.classList.toggle("whole", isCounted && it.reach >= it.members);
    row.style.setProperty("--reach", share(it.reach));
    row.style.setProperty("--asked", share(it.audience));
    row.querySelector("b").hidden = it.prediction === undefined;
    row.style.setProperty("--expected", share(it.prediction ?? 0));
    const within = it.reach > 1 ? ` within ${Math.max(0.1, (it.grown - it.at) / 1000).toFixed(1)} s` : "";
    const prediction = `expected ${Math.floor(it.prediction)}`;
    row.querySelector("b").title = `${prediction} by now`;
    const expected = it.prediction === undefined || it.reach >= it.audience ? "" : `, ${prediction}`;
    const nodes = isCounted ? `${it.reach} of ${many(it.members, "node", "nodes")}` : many(it.reach, "node", "nodes");
    const others = isCounted ? it.members - it.audience : "the others";
    const unasked = others ? `; ${others} ${others === 1 ? "was" : "were"} not asked` : "";
    const spread = !isSender ? `from ${address(it.origin)}`
      : it.members === 1 ? "waits for another member" : `confirmed by ${nodes}${within}${expected}${unasked}`;
    row.lastChild.textContent = `${spread} · ${duration(now() - it.at)} ago`;
    return row;
  });
  if (!rows.length) rows.push(make("li", { class: "quiet" }, "No message yet"));
  update($("messages"), rows);
}

/** A row for each count that is not zero. */
function counted(counts, kind) {
  return counts.filter(([count]) => count > 0).map(([count, what]) =>
    make("li", { class: `count ${kind}`, "data-id": what },
      make("span", { class: "number" }, count.toLocaleString("en")), make("span", {}, what)));
}

function showLosses() {
  const { totals, services, counters: { incoming, outgoing, work }, refused } = status;
  const lost = [
    [totals.missed, "messages of other nodes were lost to this one"],
    [services.topic_messages_missed, "messages of topics were missed"],
    ...Object.entries(status.protocols).flatMap(([name, { traffic }]) => [
      [traffic.over_quota, `messages of ${name} exceeded its quota`],
      [traffic.too_long, `messages of ${name} were too long`],
      [traffic.undecodable, `messages of ${name} could not be decoded`],
    ]),
    [totals.separations, "members returned after so long that messages may be missing"],
    [work.missed, "notices were dropped because the queue was full"],
    [totals.turned_away, "message segments were rejected for lack of capacity"],
    [sum(outgoing.failures) + outgoing.too_long, "datagrams could not be sent"],
  ];
  const rejected = [
    [totals.unconfirmed, "messages of this node are not confirmed yet"],
    [status.confirmations.missed, "confirmations were missed"],
    [status.confirmations.open, "confirmations were still open at their timeout"],
    [status.confirmations.refused, "confirmations were refused"],
    [outgoing.lost, "datagrams were dropped on purpose"],
    ...Object.entries(incoming.refused).map(([reason, count]) => [count, `datagrams refused: ${reason.replaceAll("_", " ")}`]),
    ...Object.entries(refused).map(([reason, count]) => [count, `messages refused: ${reason}`]),
    ...Object.entries(status.protocols).flatMap(([name, { traffic }]) => [
      [traffic.unreachable, `messages of ${name} were for no live member`],
      [traffic.dropped_notices, `notices of ${name} were not read`],
    ]),
    [services.handler_failures, "runs of handlers have failed"],
    [totals.slow_clients, "clients were disconnected as too slow"],
    [totals.refused_clients, "clients or requests were refused"],
  ];
  const total = sum(lost.map(([count]) => count));
  if (losses !== null && total > losses) lostAt = Date.now();
  losses = total;
  const rows = [...counted(lost, "loss"), ...counted(rejected, "refusal")];
  if (!total) rows.unshift(make("li", { class: "quiet" }, "No message was lost"));
  update($("losses"), rows);
}

function showGauges() {
  const gauges = Object.entries(status.gauges).sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
  const rows = gauges.map(([name, value]) => make("li", { class: "gauge", "data-id": name },
    make("code", {}, name), make("span", { class: "number" }, value.toLocaleString("en", { maximumFractionDigits: 9 }))));
  if (!rows.length) rows.push(make("li", { class: "quiet" }, "No gauge yet"));
  update($("gauges"), rows);
}

function showServices() {
  const { subscriptions, published, topic_messages, queries_sent, queries_received } = status.services;
  const rows = counted([
    [subscriptions, "subscriptions at the moment"],
    [published, "messages published"],
    [topic_messages, "messages received by subscriptions"],
    [queries_sent, "queries sent"],
    [queries_received, "queries received"],
  ], "use");
  if (!rows.length) rows.push(make("li", { class: "quiet" }, "Not used yet"));
  update($("services"), rows);
}

/** The colour, the words and the sign of a link. A few lost probes can be chance. */
function judge({ sent, received, long_received, rtt_ms }) {
  const lost = sent - received, loss = `${Math.round(100 * lost / sent)} % lost`;
  if (!received && !long_received) return ["bad", "nothing", "✕"];
  if (lost > 3) return ["warn", loss, "!"];
  if (!long_received) return ["warn", "only short", "!"];
  return ["good", lost ? loss : rtt_ms === undefined ? "arrives" : `${Number(rtt_ms.toPrecision(2))} ms`, "·"];
}

function matrix({ members, links }) {
  const names = members.map(it => named([it])), isDense = names.length > MOST_COLUMNS;
  const cell = from => (link, to) => {
    if (!link) return make("td");
    const [colour, words, sign] = judge(link);
    return make("td", { class: colour, title: `${names[from]} to ${names[to]}: ${words}` }, isDense ? sign : words);
  };
  return make("table", { class: isDense ? "dense" : "" },
    make("tr", {}, make("th", {}, "from ↓  to →"), ...names.map(name => make("th", { scope: "col" }, name))),
    ...links.map((row, from) => make("tr", {}, make("th", { scope: "row" }, names[from]), ...row.map(cell(from)))));
}

/** Fetches the result of each new test. Only a click starts a test. */
async function showReachability() {
  const tested = status.reachability_tested;
  setText($("tested-at"), tested ? `tested ${duration(now() - tested)} ago` : "not tested yet");
  if (tested === shownTest) return;
  shownTest = tested;
  try {
    const result = tested && await (await fetch(url("reachability"))).json();
    $("conclusion").classList.toggle("warn", !result?.healthy);
    update($("conclusion"), (result?.conclusion ?? []).map(line => make("li", {}, line)));
    update($("matrix"), result?.members.length > 1 ? [matrix(result)] : []);
    shownFault = result && !result.healthy && result.conclusion[0];
    show();
  } catch {
    shownTest = null;
  }
}

async function testReachability(event) {
  event.preventDefault();
  $("test").disabled = true;
  setText($("refusal"), "");
  try {
    const response = await fetch(url("reachability"), { method: "POST", headers: { Authorization: `Bearer ${$("token").value.trim()}` } });
    if (!response.ok) setText($("refusal"), response.status === 401 ? "Enter the token from --http-token-file." : await response.text());
  } catch {
    setText($("refusal"), "The request has failed. Check the token, and that the node runs.");
  }
  $("test").disabled = false;
}

function showPlacements() {
  const SHOWN = 12, number = it => it.toLocaleString("en");
  const rows = Object.entries(status.placements).map(([name, { shards, shares, refused, serving: it }]) => {
    // Those that drain come first, and then the greatest.
    const members = Object.entries(shares).sort(([, a], [, b]) => !b.weight - !a.weight || b.shards - a.shards);
    const owners = members.slice(0, SHOWN).map(([member, share]) => `${member} ${share.weight ? `owns ${number(share.shards)}` : share.damped ? "is damped" : "drains"}`);
    if (members.length > SHOWN) owners.push(`${number(members.length - SHOWN)} more`);
    const troubles = [refused.length && `refused: ${named(refused)}`, it?.obstacle,
      it?.oversized.length && `${many(it.oversized.length, "shard is", "shards are")} too large to move`].filter(Boolean);
    const transfers = it ? [
      `here: ${number(it.held)} held, ${number(it.missing)} awaited, ${number(it.misplaced)} to hand over, ${number(it.sending)} being sent`,
      `so far: ${number(it.sent)} sent (${size(it.sent_bytes)}), ${number(it.received)} received (${size(it.received_bytes)}), ` +
        `${number(it.created)} started empty, ${number(it.merged)} merged`,
    ] : [];
    return make("li", { class: "placement", "data-id": name },
      make("p", {}, make("code", {}, name), make("span", { class: "quiet" }, many(shards, "shard", "shards")),
        ...troubles.map(text => make("span", { class: "tag trouble" }, text))),
      make("p", {}, owners.join(" · ")),
      ...transfers.map(text => make("p", { class: "quiet" }, text)));
  });
  $("placed").hidden = !rows.length;
  update($("placements"), rows);
}

function showProtocols() {
  const rows = Object.entries(status.protocols).map(([name, it]) => {
    const { sent, sent_bytes, received, received_bytes } = it.traffic;
    const words = { not_hosted: "does not run it", silent: "has not answered yet" };
    const byReason = { neighbours: it.neighbors };
    for (const [peer, { reason, version }] of Object.entries(it.others))
      (byReason[words[reason] ?? `runs version ${version}`] ??= []).push(peer);
    const groups = Object.entries(byReason).map(([title, peers]) =>
      `${title}: ${peers.length ? named(peers.map(peer => status.members[peer] ?? { peer })) : "none"}`);
    const trouble = it.running && !it.store_error ? "" : make("span", { class: "tag trouble" }, it.panic ?? it.store_error ?? "not running");
    return make("li", { class: "protocol", "data-id": name },
      make("p", {}, make("code", {}, name), make("span", { class: "quiet" }, `version ${it.version}`), trouble),
      make("p", {}, `${many(sent, "message", "messages")} sent (${size(sent_bytes)}), ${received.toLocaleString("en")} received (${size(received_bytes)})`),
      make("p", { class: "quiet" }, groups.join(" · ")));
  });
  $("hosted").hidden = !rows.length;
  update($("protocols"), rows);
}

function showMap() {
  const { keys, bytes, capacity, synchronized, full, durable, store_error, commit_overdue } = status.map;
  setText($("usage"), `${many(keys, "key", "keys")}, ${size(bytes)} of ${size(capacity)}`);
  $("replica").classList.toggle("warn", !synchronized || full || commit_overdue || Boolean(store_error));
  setText($("replica"), [
    synchronized ? "Synchronised" : "Not synchronised yet, so keys may be missing or stale",
    full && "full, so keys are missing",
    store_error ? `cannot be stored: ${store_error}` : durable ? "durable" : "in memory only",
    commit_overdue && "a commit is overdue, so check the disk",
  ].filter(Boolean).join("; "));
  showKeys();
}

async function fetchItems(parameters) {
  const response = await fetch(url(`kv?${new URLSearchParams({ ...parameters, allow_stale: true })}`));
  return (await response.json()).items;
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
    // Answer a click at once, unless a fetch is under way.
    if (nextListAt < Infinity) nextListAt = 0;
    showKeys();
  };
  // The node has replaced control characters, which in a text are mostly line breaks.
  const preview = it.binary ? make("span", { class: "tag" }, "binary") : it.preview.replaceAll("\ufffd", " ");
  return make("li", { class: "key", "data-id": key },
    make("code", {}, it.key), make("span", {}, preview),
    make("span", { class: "quiet" }, `${it.ephemeral ? "ephemeral, " : ""}${size(it.bytes)}`, button),
    ...isOpen ? [make("pre", { tabindex: 0 }, await fetchValue(key, it.binary))] : []);
}

/** Fetches the first keys after a change, at most once a second. */
async function showKeys() {
  const prefix = $("prefix").value, wanted = JSON.stringify([status.peer, status.map.changes, prefix, ...opened]);
  if (wanted === listed || Date.now() < nextListAt || isSilent() || document.hidden) return;
  nextListAt = Infinity;
  try {
    const items = await fetchItems({ prefix, limit: MOST_KEYS + 1, preview: true });
    const rows = await Promise.all(items.slice(0, MOST_KEYS).map(keyRow));
    if (items.length > MOST_KEYS) rows.push(make("li", { class: "quiet" }, "and more; enter a longer prefix"));
    if (!items.length) rows.push(make("li", { class: "quiet" }, prefix ? "No key has this prefix" : "No key yet"));
    update($("keys"), rows);
    listed = wanted;
  } catch {
    // The headline says so if the node does not answer.
  }
  nextListAt = Date.now() + 1000;
}

function connect() {
  clearTimeout(reconnection);
  updates = new EventSource("updates");
  connectedAt = Date.now();
  // The time for which a hidden tab was disconnected does not count as silence of the node.
  if (heardAt) heardAt = connectedAt;
  const received = {};
  updates.onmessage = event => {
    heardAt = Date.now();
    status = merge(received, JSON.parse(event.data));
    show();
    if (document.hidden) disconnect();
  };
  updates.onerror = () => { heardAt = 0; disconnect(); show(); };
}

/** Closes the stream, and reconnects later. Hidden tabs keep no stream, since all tabs share six connections to a host. */
function disconnect() {
  updates.close();
  updates = null;
  if (isSilent()) heardAt = 0;
  reconnection = setTimeout(connect, document.hidden ? HIDDEN_INTERVAL : RETRY);
}

connect();
$("tester").onsubmit = testReachability;
$("filter").oninput = $("prefix").oninput = show;
document.onvisibilitychange = () => {
  if (document.hidden && updates) disconnect();
  else if (!document.hidden && !updates) connect();
};
setInterval(() => {
  if (updates || !document.hidden) show();
  if (updates && document.hidden && Date.now() - connectedAt > SILENCE) disconnect();
}, 1000);
