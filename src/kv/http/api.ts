import type { IncomingMessage, ServerResponse } from "node:http";
import { jsonData } from "../../base/json-data.ts";
import type { ClientPort } from "../front/client-port.ts";
import { realClock } from "../front/real-ports.ts";
import { namesOfRights } from "../right-text.ts";
import { openApi } from "./assets.ts";
import { type Caller, Callers } from "./callers.ts";
import { refuseForeignPages } from "./foreign-pages.ts";
import { KEY_ROUTES } from "./keys.ts";
import { LEASE_ROUTES } from "./leases.ts";
import { LOCK_ROUTES } from "./locks.ts";
import { MemoryBudget } from "./memory-budget.ts";
import { RESERVED_SHARE, TOO_MANY_CONNECTIONS } from "./newest-connections.ts";
import { invalid, Problem, problemOf } from "./problem.ts";
import { percentDecoded, Query } from "./query.ts";
import { encodedReply, problemReply, Replies } from "./replies.ts";
import type { ApiRequest, Reply, Route } from "./route.ts";
import { SEARCH_ROUTES } from "./search.ts";
import { type HttpService, type HttpVisitor, NEEDS_CERTIFICATE } from "./server.ts";
import { SharedSlots } from "./shared-slots.ts";
import { TRANSACTION_ROUTES } from "./transactions.ts";
import { WATCH_ROUTES } from "./watches.ts";
import { Writes } from "./writes.ts";

export const ROUTES: readonly Route[] = [
  ...KEY_ROUTES,
  ...SEARCH_ROUTES,
  ...TRANSACTION_ROUTES,
  ...WATCH_ROUTES,
  ...LEASE_ROUTES,
  ...LOCK_ROUTES,
  { method: "GET", path: "whoami", parameters: [], answer: whoami },
  {
    method: "GET",
    path: "openapi.yaml",
    parameters: [],
    answer: async () => ({ headers: { "content-type": "application/yaml" }, bytes: await openApi() }),
  },
];

export interface HttpApiOptions {
  readonly connectionsLimit: number;
  /** By which the server may be called without TLS, besides localhost and IP addresses. */
  readonly names: readonly string[];
  readonly onError: (error: unknown, peer: string) => void;
}

/** The share of connections that may only wait. They do not make room for others, as idle ones do. */
const WAITING_SHARE = 7 / 8;
/** Of those that are being carried out, and do not wait. Pipelining makes more of them than there are connections. */
const REQUESTS_MAX = 4_096;
/** Requests of one connection whose replies are not sent yet. A stream counts as all: nothing gets past it. */
const PIPELINE_MAX = 64;
const LAST_ANSWERS_MS = 1_000;
const IDEMPOTENCY_KEY_MAX = 256;

/** The store over HTTP, as `idl/openapi.yaml` describes it. It is a client of the server that it runs in. */
export class HttpApi implements HttpService {
  readonly connectionsLimit: number;
  private readonly options: HttpApiOptions;
  private readonly budget = new MemoryBudget();
  private readonly replies = new Replies(this.budget, (visitor) => this.callers?.reportRefusal(visitor));
  private readonly callersOf = new WeakMap<HttpVisitor, Set<Caller>>();
  private callers: Callers | undefined;
  private obstacle: string | undefined = "the server is starting and is still loading its data";
  private readonly pipelines = new WeakMap<object, { length: number }>();
  private requests = 0;
  private readonly answering = new SharedSlots(REQUESTS_MAX, REQUESTS_MAX * RESERVED_SHARE);
  private readonly waiting: SharedSlots;
  private onIdle: (() => void) | undefined;

  constructor(options: HttpApiOptions) {
    this.options = options;
    this.connectionsLimit = options.connectionsLimit;
    this.waiting = new SharedSlots(
      this.connectionsLimit * WAITING_SHARE,
      this.connectionsLimit * RESERVED_SHARE,
    );
  }

  open(port: ClientPort): void {
    this.callers = new Callers(port);
    this.obstacle = undefined;
  }

  /** Refuses further requests, ends those that wait, and gives the others a moment. */
  leave(): Promise<void> {
    this.obstacle = "the server is stopping";
    this.callers?.endWaits(new Problem("UNAVAILABLE", this.obstacle));
    return new Promise((resolve) => {
      this.onIdle = resolve;
      realClock.after(this.requests === 0 ? 0 : LAST_ANSWERS_MS, resolve);
    });
  }

  async serve(
    request: IncomingMessage,
    response: ServerResponse,
    target: string,
    visitor: HttpVisitor,
  ): Promise<void> {
    const pipeline = this.pipelines.get(request.socket) ?? { length: 0 };
    if (pipeline.length >= PIPELINE_MAX) return void request.socket.destroy();
    this.pipelines.set(request.socket, pipeline);
    const weight = target.startsWith("/v1/events") ? PIPELINE_MAX : 1;
    const ends: (() => void)[] = [];
    pipeline.length += weight;
    this.requests += 1;
    try {
      const reply = await this.answer(request, response, target, visitor, ends).catch((error: unknown) => {
        // The store reports its own denials and refusals, which arrive here as a KvError.
        if (error instanceof Problem && error.code === "DENIED") visitor.reportDenial(request, error.message);
        if (error instanceof Problem && error.code === "BUSY") this.callers?.reportRefusal(visitor);
        const problem = problemOf(error);
        if (problem === undefined) this.options.onError(error, visitor.address);
        const fault =
          "internal server error (see the server's log); a write may or may not have been applied";
        return problemReply(problem ?? new Problem("UNCERTAIN", fault, { status: 500 }));
      });
      await this.replies.send(visitor, request, response, reply);
    } finally {
      pipeline.length -= weight;
      for (const end of ends) end();
      if (--this.requests === 0) this.onIdle?.();
    }
  }

  /** @param ends  gets what is to be done when the reply is sent */
  private async answer(
    request: IncomingMessage,
    response: ServerResponse,
    target: string,
    visitor: HttpVisitor,
    ends: (() => void)[],
  ): Promise<Reply> {
    const { headers } = request;
    const callers = this.admit(request, visitor);
    const endAnswering = this.answering.take(visitor.name);
    if (endAnswering === undefined)
      throw new Problem("BUSY", "too many requests are in progress; retry later");
    ends.push(endAnswering);
    const { route, rest, search } = routeTo(request.method!, target);
    const query = new Query(search, route.parameters);
    const idempotencyKey = idempotencyKeyOf(request);
    const body = await this.budget.readBody(visitor.name, request, route.bodyBytes ?? 0);
    ends.push(() => this.budget.release(visitor.name, body.length));
    const { lane = "keys" } = route;
    const caller = callers.take(visitor, lane);
    ends.push(caller.release);
    // The client stays for the next request of the connection.
    const retained = this.callersOf.get(visitor) ?? new Set();
    if (!retained.has(caller) && !request.socket.destroyed) {
      this.callersOf.set(visitor, retained.add(caller));
      request.socket.once("close", callers.take(visitor, lane).release);
    }
    const apiRequest: ApiRequest = {
      kv: caller.kv,
      writes: new Writes(caller, idempotencyKey),
      name: nameOf(route, rest, query),
      query,
      headers,
      body,
      timeoutMs: callers.timeoutMs,
      beginWait: () => {
        endAnswering();
        return this.beginWait(response, caller, visitor, ends);
      },
      watchPages: caller.watchPages,
      compute: caller.compute,
    };
    const release = keepConnection(visitor);
    return answerInLane(caller, route, apiRequest).finally(() => {
      release();
      endAnswering();
    });
  }

  private admit({ headers }: IncomingMessage, { tls, isKnown }: HttpVisitor): Callers {
    if (!isKnown) throw new Problem("DENIED", NEEDS_CERTIFICATE);
    refuseForeignPages(headers, tls === undefined ? this.options.names : undefined);
    if (this.obstacle !== undefined) throw new Problem("UNAVAILABLE", this.obstacle);
    this.callers!.requireTrusted(tls?.peerCertificate);
    return this.callers!;
  }

  private beginWait(
    { req: { socket } }: ServerResponse,
    { waits, compute }: Caller,
    visitor: HttpVisitor,
    ends: (() => void)[],
  ): AbortSignal {
    const endWaiting = this.waiting.take(visitor.name);
    if (endWaiting === undefined)
      throw new Problem(
        "BUSY",
        "too many clients are waiting at this server; retry later, or try another server",
      );
    ends.push(endWaiting);
    const wait = new AbortController();
    const leave = (): void => wait.abort(LEFT);
    const release = keepConnection(visitor);
    waits.add(wait);
    // A client that exits closes all its connections at once, so the cleanup needs a share of CPU time too.
    const onClose = (): void => void compute(leave);
    socket.on("close", onClose);
    if (socket.destroyed) leave();
    ends.unshift(() => {
      socket.off("close", onClose);
      leave();
      waits.delete(wait);
      release();
    });
    return wait.signal;
  }
}

/** Protects the connection from being closed for a newer one, until the result is called. */
function keepConnection(visitor: HttpVisitor): () => void {
  const release = visitor.keep();
  if (release !== undefined) return release;
  throw new Problem("BUSY", TOO_MANY_CONNECTIONS, { headers: { connection: "close" } });
}

async function answerInLane({ queue }: Caller, route: Route, request: ApiRequest): Promise<Reply> {
  if (queue?.tryAdmit(0) === false && !(await queue.wait(0, request.timeoutMs, undefined)))
    throw new Problem(
      "BUSY",
      "too many requests of this kind from your address are in progress; retry later",
    );
  try {
    // A burst of requests starts over several turns. Routes that take JSON ration their own parsing if it can be large.
    const takesJson = route.method === "POST" && route.bodyBytes !== undefined;
    const start = (): Promise<Reply> => route.answer(request);
    const reply = await (takesJson ? start() : request.compute(start));
    return reply.buildJson === undefined ? reply : await request.compute(() => encodedReply(reply));
  } finally {
    queue?.release(0);
  }
}

const LEFT = new Problem("UNAVAILABLE", "the client has disconnected");

/** The path is taken as it came: a key may have `..` and `//` in it. */
function routeTo(method: string, target: string): { route: Route; rest: string; search: string } {
  const [, resource, slash, rest = "", search = ""] = /^\/v1\/?([^/?]*)(\/)?([^?]*)\??(.*)$/s.exec(target)!;
  const found = ROUTES.filter(({ path }) =>
    slash === undefined ? path === resource : path.startsWith(`${resource}/`),
  );
  const route = found.find((one) => one.method === (method === "HEAD" ? "GET" : method));
  if (route !== undefined) return { route, rest, search };
  if (found.length === 0)
    throw new Problem("INVALID", "unknown path; /v1/openapi.yaml lists all paths", { status: 404 });
  const allow = found.map((one) => (one.method === "GET" ? "GET, HEAD" : one.method)).join(", ");
  throw new Problem("INVALID", `method not allowed; this path accepts ${allow}`, {
    status: 405,
    headers: { allow },
  });
}

function nameOf({ path }: Route, rest: string, query: Query): Buffer {
  const given = query.bytes("key");
  if (given !== undefined && rest !== "") throw invalid("the key is given twice");
  const name = given ?? percentDecoded(rest);
  if (name.length === 0 && path.includes("{"))
    throw invalid(`expected /v1/${path}; to list items, omit the trailing slash`);
  return name;
}

function idempotencyKeyOf({ headers }: IncomingMessage): string | undefined {
  const key = headers["idempotency-key"]?.toString().replace(/^"(.*)"$/, "$1");
  if (key === undefined || (key !== "" && key.length <= IDEMPOTENCY_KEY_MAX)) return key;
  throw invalid(`Idempotency-Key must have 1 to ${IDEMPOTENCY_KEY_MAX} characters`);
}

async function whoami({ kv }: ApiRequest): Promise<Reply> {
  const { names, unrestricted, rights } = await kv.access.whoami();
  const json = rights.map(({ who, denied, may, start, end }) => ({
    who,
    denied,
    may: namesOfRights(may),
    ...jsonData("start", Buffer.from(start)),
    ...jsonData("end", Buffer.from(end)),
  }));
  return { json: { names, unrestricted, rights: json } };
}
