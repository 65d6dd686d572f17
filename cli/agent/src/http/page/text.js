// Puts numbers, times and sizes into words.

const many = (count, one, more) => `${count.toLocaleString("en")} ${count === 1 ? one : more}`;
const sum = counts => Object.values(counts).reduce((sum, count) => sum + count, 0);
const sentence = text => text && `${text[0].toUpperCase()}${text.slice(1)}.`;

/** The node writes a fault as "what has happened; what to do". This is the first part. */
const withoutAdvice = text => text.split("; ")[0];

function duration(milliseconds) {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  for (const [unit, length] of [["d", 86400], ["h", 3600], ["min", 60]])
    if (seconds >= 2 * length) return `${Math.floor(seconds / length)} ${unit}`;
  return `${seconds} s`;
}

/** Replaces the characters that could break a line, or reorder the surrounding text. */
const printable = text => text?.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, "\ufffd");

function size(bytes) {
  for (const [unit, length] of [["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10]])
    if (bytes >= length) return `${Number((bytes / length).toPrecision(3))} ${unit}`;
  return many(bytes, "byte", "bytes");
}
