// The test of the links: its button, its conclusion and its matrix.

/** A larger matrix of links has signs instead of words. */
const MOST_COLUMNS = 12;

const testReading = new Reading($("tested"));
/** The result that the section shows, or null. */
let shownTest = null;

/** Whether the only flaw of a result is that some members were taking part in another node's test. */
function hasCollided({ untested, findings, incomplete }) {
  return untested.length > 0 && untested.every(it => it.reason === "busy") && !findings.length && !incomplete;
}

const hasFailed = test => !test.healthy && !hasCollided(test);

/** The node's latest test if it has failed, and otherwise null. */
const failedTest = () => shownTest && !testReading.error && hasFailed(shownTest) ? shownTest : null;

/** The colour, the words and the sign of a link. A few lost probes can be chance. */
function judge({ sent, received, long_received, rtt_ms }) {
  const lost = sent - received, loss = `${Math.round(100 * lost / sent)} % lost`;
  if (!received && !long_received) return ["bad", "nothing", "✕"];
  if (lost > 3) return ["warn", loss, "!"];
  if (!long_received) return ["warn", "only short", "!"];
  return ["good", lost ? loss : rtt_ms === undefined ? "arrives" : `${Number(rtt_ms.toPrecision(2))} ms`, "·"];
}

function matrix({ members, links }) {
  const names = members.map(nameOf);
  const labels = shortened(names);
  const isDense = names.length > MOST_COLUMNS;
  const heading = (scope, index) => make("th", { scope, title: names[index] }, make("bdi", {}, labels[index]));
  const cell = from => (link, to) => {
    if (!link) return make("td");
    const [colour, words, sign] = judge(link);
    const title = `${isolated(names[from])} to ${isolated(names[to])}: ${words}`;
    return make("td", { class: colour, title }, isDense ? sign : words);
  };
  return make("table", { class: isDense ? "dense" : "" },
    make("tr", {}, make("th", {}, "from\u00a0↓ to\u00a0→"), ...names.map((_, to) => heading("col", to))),
    ...links.map((row, from) => make("tr", {}, heading("row", from), ...row.map(cell(from)))));
}

async function readTest() {
  shownTest = status.reachability_tested ? await readJson("reachability") : null;
  update($("matrix"), shownTest?.members.length > 1 ? [matrix(shownTest)] : []);
}

/** Says when the result in the section was made, which need not be when the node's latest test ran. */
function testedAt() {
  if (!shownTest) return status.reachability_tested ? "" : "not tested yet";
  const age = duration(now() - shownTest.started);
  return hasCollided(shownTest) ? `tried ${age} ago, while another test was running` : `tested ${age} ago`;
}

/** Fetches the result of each new test. Only a click starts a test. */
function showReachability() {
  testReading.refresh(status.reachability_tested, readTest);
  setText($("tested-at"), testedAt());
  // The advice on the node's own faults stands below the headline.
  const lines = (shownTest?.conclusion ?? []).map(line => nodeFaults().includes(line) ? withoutAdvice(line) : line);
  $("conclusion").classList.toggle("warn", Boolean(shownTest) && hasFailed(shownTest));
  update($("conclusion"), lines.map(line => make("li", {}, ...prose(line))));
}

/** Runs a test. Returns why that was not possible, or an empty text. */
async function runTest(token) {
  if (!token) return "Enter the token from --http-token-file. A node without a token refuses the test.";
  // A header cannot carry every character.
  if (/[^!-~]/.test(token)) return "The token is refused, since it has a space or a character beyond ASCII. Enter the token from --http-token-file.";
  try {
    await request("reachability", { method: "POST", headers: { Authorization: `Bearer ${token}` } });
    return "";
  } catch (error) {
    return sentence(error.message);
  }
}

async function testReachability(event) {
  event.preventDefault();
  $("test").disabled = true;
  update($("refusal"), []);
  const refusal = await runTest($("token").value.trim());
  update($("refusal"), refusal ? prose(refusal) : []);
  $("test").disabled = false;
}
