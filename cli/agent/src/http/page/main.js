// Shows all sections, and starts the page.

/** The members, beginning with those in trouble. The node's own state is known only while it answers. */
function sortedMembers() {
  const order = { suspected: 0, failed: 1, alive: 2, left: 3 };
  const members = Object.values(status.members ?? {});
  members.sort((a, b) => order[a.state] - order[b.state] || a.peer.localeCompare(b.peer, "en", { numeric: true }));
  return members.map(it => it.peer === status.peer && contact !== "live" ? { ...it, state: "unknown" } : it);
}

function showAbout() {
  const secrecy = !status.encrypted ? "not encrypted" : status.accepts_plaintext ? "encrypted but accepting plaintext" : "encrypted";
  setText($("about"),
    `${address(status.peer)} in the cluster “${printable(status.cluster)}”, ${secrecy}, started ${duration(now() - status.started)} ago`);
}

function show() {
  const members = sortedMembers();
  if (status.peer) showSections(members);
  showHealth(members);
}

function showSections(members) {
  document.querySelector("main").hidden = false;
  showContact();
  showAbout();
  showMembers(members);
  showOverlay(members);
  showTraffic();
  showMessages();
  showLosses();
  showGauges();
  showServices();
  showReachability();
  showPlacements();
  showProtocols();
  showMap();
}

setText($("about"), "");
$("tester").onsubmit = testReachability;
$("sign-in").onclick = connect;
$("filter").oninput = show;
$("prefix").oninput = show;
document.onvisibilitychange = followVisibility;
setInterval(() => {
  checkSilence();
  if (!document.hidden) show();
}, 1000);
connect();
