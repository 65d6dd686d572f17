// The latest broadcasts, and how far they have spread.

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
