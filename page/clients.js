import { absoluteUrl, resultOf } from "./api.js";
import { byId, element, show, table } from "./elements.js";
import { count, size, span } from "./words.js";

/** @typedef {import("../src/kv/front/diagnosis/client-list.ts").ClientList} ClientList */

const ANSWER_MS = 5_000;
const ROWS_SHOWN = 50;
const TITLES = [
  "User",
  "Address",
  "Calls/s",
  "TLS",
  "RPC",
  "HTTP",
  "Watches",
  "Lock waiters",
  "Bytes/s",
  "Refusals",
  "Certificate expires",
  "Seen",
];

/** Fetches and draws the table of clients, or hides it from a viewer without permission. @param {boolean} isAllowed */
export async function refreshClients(isAllowed) {
  byId("clients-section").hidden = !isAllowed;
  if (!isAllowed) return;
  try {
    const response = await fetch(absoluteUrl("clients.json"), { signal: AbortSignal.timeout(ANSWER_MS) });
    /** @type {ClientList} */
    const { clients, omitted, unknown } = await resultOf(response);
    const notes = unknown.map(({ address, reason }) => `The clients of ${address} are unknown: ${reason}.`);
    if (clients.length + omitted > ROWS_SHOWN)
      notes.push(`These are the ${ROWS_SHOWN} busiest clients. kv_client clients lists more.`);
    draw(clients.slice(0, ROWS_SHOWN), notes);
  } catch (error) {
    draw([], [`The clients are unknown: ${error instanceof Error ? error.message : error}`]);
  }
}

/** @param {ClientList["clients"]} clients @param {readonly string[]} notes */
function draw(clients, notes) {
  show("clients", clients, () => (clients.length === 0 ? [] : [table(TITLES, clients.map(cellsOf))]));
  show("clients-notes", notes, () => notes.map((note) => element("li", {}, note)));
}

/** @param {ClientList["clients"][number]} client */
function cellsOf(client) {
  const { certificateEndMs, absentMs } = client;
  return [
    client.user ? element("span", { class: "user" }, client.user) : "–",
    client.address,
    count(client.callsPerSecond),
    client.tls ? "yes" : "no",
    count(client.rpcConnections),
    count(client.httpConnections),
    count(client.watches),
    count(client.lockWaiters),
    size(Math.round(client.bytesPerSecond)),
    count(client.refusals),
    certificateEndMs === null ? "–" : `${new Date(certificateEndMs).toISOString().slice(0, 16)}Z`,
    absentMs === 0 ? "now" : `${span(absentMs)} ago`,
  ];
}
