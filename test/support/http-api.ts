import { readFileSync } from "node:fs";
import { type IncomingHttpHeaders, type IncomingMessage, request as plainRequest } from "node:http";
import { type RequestOptions, request as secureRequest } from "node:https";
import { connect } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type ConnectionOptions, connect as connectSecurely } from "node:tls";
import { Ajv2020 } from "ajv/dist/2020.js";
import * as assert from "uvu/assert";
import { parse } from "yaml";
import { ROOT } from "./child-programs.ts";
import { eventually } from "./eventually.ts";

// biome-ignore lint/suspicious/noExplicitAny: JSON, of which tests know the shape
export type Json = any;

/** With each `$ref` in the place of what it names. An object may have only the fields that are declared. */
function resolved(value: Json, root: Json): Json {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((one) => resolved(one, root));
  if ("$ref" in value)
    return resolved(
      value.$ref
        .split("/")
        .slice(1)
        .reduce((at: Json, name: string) => at[name], root),
      root,
    );
  const own = Object.fromEntries(Object.entries(value).map(([name, one]) => [name, resolved(one, root)]));
  return value.type === "object" && value.properties ? { ...own, additionalProperties: false } : own;
}

const FILE = parse(readFileSync(join(ROOT, "idl", "openapi.yaml"), "utf8"));
export const PATHS: Json = resolved(FILE.paths, FILE);
const ajv = new Ajv2020();

export interface Sent {
  readonly body?: string | Buffer | object;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly json: Json;
}

/** @param line  such as `GET keys/a` */
export function requestHead(line: string, ...headers: string[]): string {
  return [`${line.replace(" ", " /v1/")} HTTP/1.1`, "host: localhost", ...headers, "", ""].join("\r\n");
}

export function statusesIn(responses: string): number[] {
  return [...responses.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => Number(status));
}

/** Sends paths as they are, and holds each answer to `idl/openapi.yaml`. */
export class HttpCaller {
  /** The operations that have succeeded, for any caller. */
  static readonly seen: Set<string> = new Set();
  readonly port: number;
  private readonly tls: RequestOptions | undefined;

  constructor(port: number, tls?: RequestOptions) {
    this.port = port;
    this.tls = tls;
  }

  /** Resolves when the server takes calls. */
  async ready(): Promise<this> {
    await eventually(
      "HTTP is served",
      async () => (await this.ask("GET whoami")).status === 200 || undefined,
    );
    return this;
  }

  /** @param line  such as `GET keys/a` */
  open(line: string, { body, headers = {} }: Sent = {}): Promise<IncomingMessage> {
    const [method, path] = line.split(" ");
    const options = {
      host: "127.0.0.1",
      port: this.port,
      method,
      path: `/v1/${path}`,
      headers,
      agent: false,
      ...this.tls,
    };
    return new Promise((resolve, reject) => {
      const isJson = typeof body === "object" && !Buffer.isBuffer(body);
      (this.tls ? secureRequest : plainRequest)(options, resolve)
        .on("error", reject)
        .end(isJson ? JSON.stringify(body) : body);
    });
  }

  async ask(line: string, sent: Sent = {}): Promise<Answer> {
    const response = await this.open(line, sent);
    const { statusCode: status = 0, headers } = response;
    const bytes = await buffer(response);
    const json =
      headers["content-type"]?.endsWith("json") && bytes.length > 0
        ? JSON.parse(bytes.toString())
        : undefined;
    const [, method = "", resource, slash] = /^(\w+) ([^/?]*)(\/)?/.exec(line)!;
    const path = Object.keys(PATHS).find((one) =>
      slash ? one.startsWith(`/${resource}/`) : one === `/${resource}`,
    );
    const operation = PATHS[path ?? ""]?.[method.toLowerCase().replace("head", "get")] ?? PATHS["/txn"].post;
    const declared = operation.responses[status >= 400 ? "default" : status];
    assert.ok(declared, `${line}: ${status} is not declared`);
    const { schema } =
      declared.content === undefined ? { schema: undefined } : declared.content[headers["content-type"]!];
    if (schema && json) assert.ok(ajv.validate(schema, json), `${line}: ${ajv.errorsText()}: ${bytes}`);
    const taken = operation.requestBody?.content["application/json"]?.schema;
    if (status < 300 && taken && sent.body && resource !== "documents")
      assert.ok(ajv.validate(taken, sent.body), `${line}: ${ajv.errorsText()}`);
    if (status < 300) HttpCaller.seen.add(`${method} ${path}`);
    return { status, headers, bytes, json };
  }

  /** Sends text on a new connection, closes the sending side, and returns everything that the server sends. */
  async raw(requests: string): Promise<string> {
    const address = { host: "127.0.0.1", port: this.port };
    const socket = this.tls
      ? connectSecurely({ ...(this.tls as ConnectionOptions), ...address })
      : connect(address);
    return String(await buffer(socket.end(requests)));
  }

  /** The status, and the code of a problem. */
  async outcome(line: string, sent: Sent = {}): Promise<string> {
    const { status, json } = await this.ask(line, sent);
    return status < 400 ? String(status) : `${status} ${json.code}`;
  }

  async events(query: string, headers: Record<string, string> = {}): Promise<EventStream> {
    const response = await this.open(`GET events?${query}`, { headers });
    assert.equal([response.statusCode, response.headers["content-type"]], [200, "text/event-stream"]);
    HttpCaller.seen.add("GET /events");
    return new EventStream(response);
  }
}

export class EventStream {
  private readonly response: IncomingMessage;
  private text = "";

  constructor(response: IncomingMessage) {
    this.response = response;
    response
      .setEncoding("utf8")
      .on("error", () => {})
      .on("data", (text: string) => {
        this.text += text;
      });
  }

  next(): Promise<{ event: string; id: string | undefined; data: Json }> {
    return eventually("an event comes", () => {
      const found = /event: (.*)\n(?:id: (.*)\n)?data: (.*)\n\n/.exec(this.text);
      if (found === null) return undefined;
      this.text = this.text.slice(found.index + found[0].length);
      return { event: found[1]!, id: found[2], data: JSON.parse(found[3]!) };
    });
  }

  close(): void {
    this.response.destroy();
  }
}
