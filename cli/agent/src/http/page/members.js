// The list of members.

const MOST_ROWS = 200;

function showMembers(members) {
  const count = state => members.filter(it => it.state === state).length;
  const states = ["alive", "suspected", "failed", "left", "unknown"].filter(count);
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
    const age = it.state === "unknown" ? "" : ` ${duration(now() - it.changed)}`;
    return make("li", { class: `member ${it.state}`, "data-id": it.peer },
      make("span", { class: "state", "aria-hidden": "true" }),
      make("span", {}, make("code", {}, address(it.peer)), ...name, note, ...troubles, ...tags),
      make("span", { class: "quiet" }, make("span", { class: "word" }, it.state), age));
  });
  if (found.length > MOST_ROWS)
    rows.push(make("li", { class: "quiet" }, `and ${many(found.length - MOST_ROWS, "other", "others")}`));
  update($("members"), rows);
}
