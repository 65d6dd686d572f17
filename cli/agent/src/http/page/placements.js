// The placements, and the transfers of their shards.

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
