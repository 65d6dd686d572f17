// The headline: how the cluster is doing, and what to do about it.

/** In an overlay, a member that has failed affects the headline for this long. */
const NEWS = 10 * 60_000;

/** The health while the status is not current. */
function withoutContact() {
  if (contact === "connecting") return ["unknown", "…", "Connecting"];
  const signIn = "enter the current token as the password, with any user name.";
  if (contact === "refused") return ["bad", "✕", "The node refuses the token", `Click “Sign in”, and ${signIn}`];
  const cause = contactError?.code ? sentence(contactError.message) : `Check that it runs. If the browser asks for a password, ${signIn}`;
  return ["bad", "✕", "The node does not answer", cause];
}

/** What the node says about its seeds and about the members that it misses. A test of the links repeats these texts. */
const nodeFaults = () => [...status.seed_problems.map(it => it.reason), status.incomplete].filter(Boolean);
const nodeAdvice = () => nodeFaults().map(sentence).join(" ");

/** What to do about the troubles. Advice that the failed `test` gives in its section is not repeated. */
function advice(failed, indirect, test) {
  const awaited = failed.filter(it => "incarnation" in it);
  const testAdvises = test?.untested.some(it => it.reason === "failed");
  const fault = test?.conclusion[0];
  return [
    nodeAdvice(),
    awaited.length && `Confirmations from all members wait for ${named(awaited)}.`,
    awaited.length && !testAdvises && "Check firewalls first. Restart a member that has crashed, or run `rumormill members forget --failed`.",
    test && !nodeFaults().includes(fault) && `The test below says: ${withoutAdvice(fault)}.`,
    test && "Repeat the test after a repair.",
    !test && (indirect.length || status.loses_probes) && "Run `rumormill reachability`, or test the links below.",
  ].filter(Boolean).join(" ");
}

/** The health of the cluster: its colour, its sign, a sentence, and possibly what to do. */
function health(members) {
  if (contact !== "live") return withoutContact();
  if (Object.values(status.protocols).some(it => it.store_error)) return ["bad", "✕", "A protocol cannot store its state"];
  if (!status.ready && status.stale || status.obstacle) return ["bad", "✕", "This node does not reach its cluster", nodeAdvice()];
  if (status.map.store_error) return ["bad", "✕", "This node cannot store the map"];
  if (status.map.commit_overdue) return ["bad", "✕", "A commit of the map is overdue"];
  if (Object.values(status.protocols).some(it => "panic" in it)) return ["bad", "✕", "A protocol has panicked"];
  // A failed member holds up confirmations for as long as it is on the member list. An overlay has no such list, and no incarnations.
  const listed = members.filter(it => "incarnation" in it || now() - it.changed < NEWS);
  const suspected = listed.filter(it => it.state === "suspected").length, failed = listed.filter(it => it.state === "failed");
  const indirect = members.filter(it => it.indirect);
  const slow = members.filter(it => it.holds_back), clocks = members.filter(it => it.clock_offset_ms);
  const skipped = members.filter(it => it.skipped);
  const test = failedTest();
  const troubles = [
    status.stale && `The answers of this node may be stale: ${status.stale.reason}`,
    failed.length && `${many(failed.length, "member has", "members have")} failed`,
    suspected && `${many(suspected, "member is", "members are")} suspected`,
    status.absent.length && `${many(status.absent.length, "member is", "members are")} absent`,
    status.incomplete && !status.absent.length && "This node misses expected members",
    status.seed_problems.length && "This node may not know all its seeds",
    indirect.length && `This node reaches ${named(indirect)} only through others`,
    test && "The latest test of the links has failed",
    status.loses_probes && "This node loses many of its probes",
    slow.length && `Messages are held back by ${named(slow)}`,
    skipped.length && `Publications do not reach ${named(skipped)}`,
    clocks.length && `The clock differs from that of ${named(clocks)}`,
    status.map.full && "This node has no capacity for the whole map",
    (testReading.error || keysReading.error) && "A section of this page cannot be updated",
  ].filter(Boolean);
  if (troubles.length) return ["warn", "!", troubles.join(". "), advice(failed, indirect, test)];
  if (Date.now() - lostAt < 60_000) return ["warn", "!", "Messages were lost"];
  const alive = members.filter(it => it.state === "alive").length;
  return alive === 1 ? ["good", "✓", "Ready, and waiting for others"] : ["good", "✓", `All ${alive.toLocaleString("en")} members are alive`];
}

function showHealth(members) {
  const [colour, sign, headline, remedy] = health(members);
  setProse($("advice"), remedy);
  $("sign-in").hidden = contact !== "refused";
  setText($("health"), headline);
  setText($("mark"), sign);
  document.body.dataset.health = colour;
  document.title = `${sign} ${printable(status.cluster) ?? "rumormill"}`;
  const fill = { good: "%231a8f56", warn: "%23d07000", bad: "%23cc3028", unknown: "%23888" }[colour];
  document.querySelector("link[rel=icon]").href =
    `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 9 9'><circle cx='4.5' cy='4.5' r='4' fill='${fill}'/></svg>`;
}
