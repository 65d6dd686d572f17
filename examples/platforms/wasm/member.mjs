// Runs the WebAssembly member on a loopback socket of Node.js. Ctrl-C makes it leave.
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";

const [modulePath, seed, keyFile] = process.argv.slice(2);
if (!keyFile) {
  console.error("usage: node member.mjs MODULE.wasm SEED KEY_FILE");
  process.exit(2);
}

const socket = createSocket("udp4").bind(0, "127.0.0.1");
await once(socket, "listening");

let pending = [];
let timer;
const view = (start, length) => Buffer.from(member.memory.buffer, start, length);
const text = (start, length) => view(start, length).toString();
const mayBeLost = () => {};
const host = {
  milliseconds: () => performance.now(),
  argument_length: () => pending[0].length,
  take_argument: (into) => pending.shift().copy(view(into)),
  send_to: (datagram, length, ip, ipLength, port) =>
    socket.send(Buffer.from(view(datagram, length)), port, text(ip, ipLength), mayBeLost),
  print_line: (start, length) => console.log(text(start, length)),
  throw_error: (start, length) => {
    throw new Error(text(start, length));
  },
};
const member = (await WebAssembly.instantiate(readFileSync(modulePath), { host })).instance.exports;

function call(exported, ...values) {
  pending = values.map((value) => Buffer.from(value));
  exported();
  turn();
}

function turn() {
  clearTimeout(timer);
  const wait = member.turn();
  if (wait >= 0) timer = setTimeout(turn, Math.ceil(wait));
  else socket.unref(); // The process ends when the last datagrams are sent.
}

const format = ({ address, port }) => `${address}:${port}`;
call(member.start, format(socket.address()), `${Date.now()}`, seed, readFileSync(keyFile), randomBytes(32));
socket.on("message", (datagram, source) => call(member.receive, format(source), datagram));
process.once("SIGINT", () => call(member.leave));
process.once("exit", () => console.log(`heap: ${member.memory.buffer.byteLength - member.__heap_base} bytes`));
