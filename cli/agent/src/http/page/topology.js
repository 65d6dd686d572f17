// The picture of the node's links, and the traffic on them.

/** The traffic is an average over this time, which is longer than the pause between two updates. */
const TRAFFIC_WINDOW = 6_000;

let samples = [];

/** This node in the middle, its neighbours around it, and the others outside. */
function showOverlay(members) {
  const others = members.filter(it => it.peer !== status.peer)
    .sort((a, b) => a.peer.localeCompare(b.peer, "en", { numeric: true }));
  const rings = [others.filter(it => it.links.neighbor), others.filter(it => !it.links.neighbor)];
  // What all addresses have in common is left out.
  const [hosts, ports] = [/^.*:/, /:\d+$/].map(part => new Set(members.map(it => address(it.peer).match(part)[0])));
  const short = text => hosts.size === 1 ? text.match(/:\d+$/)[0] : ports.size === 1 ? text.replace(/:\d+$/, "") : text;
  const labels = shortened(others.map(it => printable(it.name) || short(address(it.peer))));
  const lines = [], dots = [];
  for (const [ring, members] of rings.entries()) {
    const [width, height] = ring ? [170, 122] : rings[1].length ? [115, 78] : [150, 110];
    const size = Math.max(2.5, Math.min(8, 160 / members.length));
    for (const [place, it] of members.entries()) {
      const angle = (place + ring / 2) / members.length * 2 * Math.PI - Math.PI / 2;
      const [x, y] = [width * Math.cos(angle), height * Math.sin(angle)];
      const flows = it.links.source || it.links.subscriber;
      if (!ring) lines.push(make("line", { x1: 0, y1: 0, x2: x, y2: y, class: flows ? "flow" : "" }));
      const title = make("title", {}, [address(it.peer), printable(it.name), it.state].filter(Boolean).join(" "));
      dots.push(make("circle", { cx: x, cy: y, r: size, class: it.state }, title));
      if (members.length <= 16) {
        dots.push(make("text", { x, y: y + (y < 0 ? -size - 5 : size + 13) }, labels[others.indexOf(it)]));
      }
    }
  }
  const me = make("circle", { cx: 0, cy: 0, r: 10, class: "me" }, make("title", {}, "this node"));
  const picture = make("g", { class: lines.length > 60 ? "many" : "" }, ...lines, ...dots, me);
  $("picture").hidden = !others.length;
  update($("overlay"), [picture]);
}

function showTraffic() {
  const { incoming, outgoing } = status.counters;
  const latest = { peer: status.peer, at: heardAt, sent: outgoing.sent, received: incoming.datagrams };
  // A node that has restarted is another peer, whose counters have begun at zero.
  samples = samples.filter(it => it.peer === latest.peer && it.at < latest.at && latest.at - it.at <= TRAFFIC_WINDOW);
  samples.push(latest);
  const seconds = (latest.at - samples[0].at) / 1000;
  const rate = counter => Math.round((latest[counter] - samples[0][counter]) / seconds);
  setText($("traffic"), seconds < 1 ? "Measuring the traffic"
    : `${many(rate("sent"), "datagram", "datagrams")} sent and ${rate("received").toLocaleString("en")} received per second`);
}
