// The losses, the gauges, and the use of topics and queries.

/** The peer and its total of losses, as last shown. */
let shownLosses = null;
/** When that total last grew. */
let lostAt = 0;

function noteLosses(total) {
  // The counters of a node that has restarted have begun at zero.
  const before = shownLosses?.peer === status.peer ? shownLosses.total : 0;
  if (shownLosses && total > before) lostAt = Date.now();
  shownLosses = { peer: status.peer, total };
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
  noteLosses(total);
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
