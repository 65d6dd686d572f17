// Uses the types that openapi-typescript generates. test_clients.py compiles and runs this file.

import createClient from "openapi-fetch";
import type { components, paths } from "./agent.js";

declare const process: { argv: string[] };
const [baseUrl, token] = process.argv.slice(2);
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });

// openapi-fetch treats all bodies as JSON, unless it gets `bodySerializer` or `parseAs`.
const path = { key: "flags/dark" };
const put = await client.PUT("/kv/{key}", { params: { path, query: { all: true } }, body: "on", bodySerializer: it => it });
const value = await client.GET("/kv/{key}", { params: { path }, parseAs: "text" });
const list = await client.GET("/kv");
const members = await client.GET("/members", { params: { query: { state: ["alive"] } } });
const status = await client.GET("/status");

const keys: number = status.data!.map.keys;
console.log(put.data!.outcome, value.data, list.data!.items[0].key, members.data![0].links.neighbor, keys);

/** Compiles only if the field `event` narrows the type of an event. */
export function textOf(event: components["schemas"]["KeyEvent"]): string | undefined {
  return event.event === "put" ? event.text : undefined;
}
