/** Sends a list of requests to the HTTP API, and returns the responses in a form that can be compared between versions. */
import { seatsFrom9001, withCluster } from "../../support/real-cluster.ts";

/** `{id}`, `{url}`, `{waitUrl}`, `{cursor}` and `{position}` in a path stand for the latest response field of that name. */
export type HttpRequest = readonly [
  methodAndPath: string,
  body?: string | null,
  headers?: Record<string, string>,
];

export interface HttpExchange {
  readonly request: HttpRequest;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: unknown;
}

const PORT = 9101;
const COMPARED_HEADERS = /^(content-type|etag|sundial-.*)$/;
/** These bodies describe the moment. The compatibility tasks compare the names of the metrics. */
const VARYING_BODIES = /\/(metrics|cluster\.json|clients\.json)$/;
/** Only the type of these fields is compared: they are random, depend on the time, or are messages for people. */
const VARYING_FIELDS = new Set([
  "id",
  "url",
  "waitUrl",
  "cursor",
  "position",
  "leftMs",
  "validMs",
  "elapsedMs",
  "time",
  "title",
  "detail",
]);

/** Starts a new server on fixed ports, so the caller needs a network namespace of its own. */
export async function converseOverHttp(
  executable: string,
  requests: readonly HttpRequest[],
): Promise<HttpExchange[]> {
  const exchanges: HttpExchange[] = [];
  const latest = new Map<string, unknown>();
  const parse = (json: string): unknown =>
    JSON.parse(json, (field, value) => {
      latest.set(field, value);
      return VARYING_FIELDS.has(field) ? typeof value : value;
    });
  const flags = [`--http=${PORT}`, "--http-data"];
  await withCluster({ executable, flags, seats: seatsFrom9001(1) }, async () => {
    for (const request of requests) {
      const [line, body = null, headers = {}] = request;
      const [method = "", path] = line.replace(/\{(\w+)\}/g, (_, field) => `${latest.get(field)}`).split(" ");
      const response = await fetch(`http://localhost:${PORT}${path}`, { method, body, headers });
      exchanges.push({
        request,
        status: response.status,
        headers: Object.fromEntries([...response.headers].filter(([name]) => COMPARED_HEADERS.test(name))),
        body: await bodyOf(response, parse),
      });
    }
  });
  return exchanges;
}

async function bodyOf(response: Response, parse: (json: string) => unknown): Promise<unknown> {
  const type = response.headers.get("content-type") ?? "";
  if (type.includes("event-stream")) return eventsUntilReady(response, parse);
  const text = await response.text();
  if (VARYING_BODIES.test(response.url)) return text !== "";
  if (type.includes("yaml")) return /^openapi: 3/m.test(text);
  return type.includes("json") ? parse(text) : text;
}

async function eventsUntilReady(response: Response, parse: (json: string) => unknown): Promise<unknown[]> {
  let text = "";
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (/^event: ready\n.*\n\n/ms.test(text)) break;
  }
  const lines = [...text.matchAll(/^(event|data): (.*)$/gm)];
  return lines.map(([, field, value]) => (field === "data" ? parse(value!) : value));
}
