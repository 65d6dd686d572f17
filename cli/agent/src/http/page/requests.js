// Requests to the node, and why they fail.

/** The address of the page may contain the token, which `fetch` refuses. */
const url = route => `${location.origin}${location.pathname}${route}`;

/** A request without a successful answer. `code` is the HTTP status, if there was an answer. */
class RequestError extends Error {
  constructor(message, code) {
    super(message);
    this.code = code;
  }

  /** The error of a response. The node explains itself in plain text, but a proxy may send a whole page. */
  static async of(response) {
    if (response.status === 401) return new RequestError("the node refuses the token", 401);
    const isPlain = response.headers.get("Content-Type")?.startsWith("text/plain");
    const text = isPlain ? (await response.text()).trim() : "";
    return new RequestError(text || `the answer has the status ${response.status}`, response.status);
  }
}

/** Like `fetch`, but throws a `RequestError` unless the request succeeds. */
async function request(route, options) {
  const response = await fetch(url(route), options).catch(() => null);
  if (!response) throw new RequestError("the node does not answer");
  if (!response.ok) throw await RequestError.of(response);
  return response;
}

/** The JSON documents in a stream of server-sent events. The node puts each into one line. */
async function* events(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let unfinished = "";
  for (;;) {
    const { value, done } = await reader.read().catch(() => ({ done: true }));
    if (done) return;
    const lines = (unfinished + value).split("\n");
    unfinished = lines.pop();
    yield* lines.filter(line => line.startsWith("data:")).map(line => JSON.parse(line.slice("data:".length)));
  }
}
