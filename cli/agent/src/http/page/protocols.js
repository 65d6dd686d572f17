// The application's hosted protocols.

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
