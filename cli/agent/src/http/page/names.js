// The names of members, in sentences and in labels.

/** A label shows a name of up to this length in full. */
const SHORT_NAME = 16;

const address = peer => peer.split("#")[0];
const nameOf = member => printable(member.name) || address(member.peer);

/** Keeps a name that is written from right to left from reordering the text around it. */
const isolated = name => `\u2068${name}\u2069`;

/** The first of these members, and the number of the others. */
function named([first, ...others]) {
  const name = first.name ? isolated(nameOf(first)) : nameOf(first);
  return others.length ? `${name} and ${many(others.length, "other", "others")}` : name;
}

/** How many words all these lists have in common at their start. One word of each list is left over. */
function commonWords(lists) {
  let count = 0;
  while (lists.every(words => count + 1 < words.length && words[count] === lists[0][count])) count++;
  return count;
}

/** Replaces the start and the end on which all long names agree with an ellipsis. Different names stay different. */
function shortened(names) {
  const long = [...new Set(names.filter(name => name.length > SHORT_NAME))];
  if (long.length < 2) return names;
  const lists = long.map(name => name.match(/[\p{L}\p{M}]+|\p{N}+|./gsu));
  const start = commonWords(lists);
  const end = commonWords(lists.map(words => words.slice(start).reverse()));
  const shorten = words => `${start ? "…" : ""}${words.slice(start, words.length - end).join("")}${end ? "…" : ""}`;
  const labels = new Map(long.map((name, index) => [name, shorten(lists[index])]));
  return names.map(name => labels.get(name) ?? name);
}
