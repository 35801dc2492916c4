import { type SourcedLimit, withinMemory } from "../../protocol/limit-sources.ts";
import type { ClientPort } from "../client-port.ts";
import { SharedSlots } from "../fairness/shared-slots.ts";
import { byUser, userOrHost } from "../monitor/client-name.ts";
import {
  API_REQUESTS_MAX,
  HTTP_FREE_BYTES,
  LONG_POLL_SHARE,
  RESERVED_SHARE,
  USERS_RESERVED_SHARE,
} from "../policy.ts";
import { realClock } from "../real-ports.ts";
import { type Caller, Callers } from "./callers.ts";
import type { HttpConnection } from "./connection.ts";
import type { ApiLoad } from "./connection-memory.ts";
import { answerOnce, type Idempotency, idempotencyKeyOf } from "./idempotency.ts";
import { exceededJsonLimitAtStart } from "./json-limits.ts";
import { MemoryBudget } from "./memory-budget.ts";
import { TOO_MANY_CONNECTIONS } from "./newest-connections.ts";
import { rejectPreconditions } from "./preconditions.ts";
import { DISCONNECTED, Problem } from "./problem.ts";
import { Query } from "./query.ts";
import { encodedReply, problemReply, type Reply } from "./reply.ts";
import { ReplySender } from "./reply-sender.ts";
import type { HttpRequest } from "./request.ts";
import { hasBody, NO_BODY, RequestBody } from "./request-body.ts";
import type { ApiRequest, Route } from "./route.ts";
import { nameOf, routeTo } from "./routes.ts";
import type { HttpService } from "./server.ts";
import { changesInTime, reconnectReply } from "./watches.ts";

const LAST_ANSWERS_MS = 1_000;
/** Decoded data up to this size needs no reservation, because its JSON can still be a small response. */
const FREE_DATA_BYTES = 4 * HTTP_FREE_BYTES;

/** The store over HTTP, as `idl/openapi.yaml` describes it. It is a client of the server that it runs in. */
export class HttpApi implements HttpService, ApiLoad {
  readonly connectionsLimit: SourcedLimit;
  /** The connection limit from which the limit on waits is derived. */
  private waitConnections: SourcedLimit;
  private readonly budget = new MemoryBudget(realClock);
  private readonly sender = new ReplySender(this.budget, (connection) =>
    this.callers?.reportRefusal(connection),
  );
  private callers: Callers | undefined;
  private obstacle: string | undefined = "the server is starting and is still loading its data";
  private requests = 0;
  private readonly answering = new SharedSlots(API_REQUESTS_MAX, API_REQUESTS_MAX * RESERVED_SHARE);
  private readonly waiting = new SharedSlots(0, 0);
  private onIdle: (() => void) | undefined;

  constructor(connectionsLimit: SourcedLimit) {
    this.connectionsLimit = connectionsLimit;
    this.waitConnections = connectionsLimit;
    this.fitWaitsInto(connectionsLimit.limit);
  }

  get waitCount(): number {
    return this.waiting.use.used;
  }

  get callerCount(): number {
    return this.callers?.size ?? 0;
  }

  get queuedUploadCount(): number {
    return this.budget.uploads.waitingCount;
  }

  fitWaitsInto(connections: number): void {
    this.waitConnections = withinMemory(this.connectionsLimit, connections);
    const { limit } = this.waitConnections;
    this.waiting.resize(limit * LONG_POLL_SHARE, limit * RESERVED_SHARE, limit * USERS_RESERVED_SHARE);
  }

  open(port: ClientPort): void {
    const callers = new Callers(port);
    this.budget.chargeTo(port.memory);
    this.budget.onWait = port.observation.meters.writeWaits.ofUploads;
    port.resources.add({
      http_requests: () => byUser(this.answering.use),
      http_waits: () => ({ ...this.waiting.use, limitSource: this.waitConnections.limitSource }),
      http_memory: () => byUser(this.budget.use),
      http_callers: () => ({ used: callers.size }),
    });
    this.callers = callers;
    this.obstacle = undefined;
  }

  /** Begins the shutdown: rejects new requests, ends long polls, and waits briefly for other requests to finish. */
  leave(): Promise<void> {
    this.obstacle = "the server is stopping";
    this.callers?.endWaits(new Problem("UNAVAILABLE", this.obstacle));
    return new Promise((resolve) => {
      this.onIdle = resolve;
      realClock.after(this.requests === 0 ? 0 : LAST_ANSWERS_MS, resolve);
    });
  }

  refusal({ isForStream, headers }: HttpRequest, problem: Problem): Reply {
    const isEventSource = isForStream && headers.accept?.includes("text/event-stream");
    return isEventSource && problem.status >= 500 ? reconnectReply(headers, problem) : problemReply(problem);
  }

  send(request: HttpRequest, reply: Reply): Promise<void> | undefined {
    return this.sender.send(request, reply);
  }

  async answer(request: HttpRequest): Promise<Reply> {
    if (this.obstacle !== undefined) throw new Problem("UNAVAILABLE", this.obstacle);
    const { connection, headers } = request;
    const callers = this.callers!;
    this.requests += 1;
    request.onEnd(this.onRequestEnd);
    const endAnswering = this.answering.take(connection.name);
    let releaseConnection: (() => void) | undefined;
    let upload: RequestBody | undefined;
    try {
      if (endAnswering === undefined)
        throw new Problem("BUSY", "too many requests are in progress; retry later");
      const { route, rest } = routeTo(request.method, request.path);
      const query = new Query(request.search, route.parameters);
      const name = nameOf(route, rest, query);
      if (!route.isConditional) rejectPreconditions(headers, request.isSafe);
      const caller = callers.of(connection, route.lane ?? "keys");
      request.onEnd(caller.retain());
      const idempotencyKey = idempotencyKeyOf(headers);
      upload = this.bodyOf(request, route);
      const body = upload === undefined ? NO_BODY : await upload.read();
      releaseConnection = keepConnection(connection);
      const requestOf = (from: Caller, idempotency?: Idempotency): ApiRequest => ({
        kv: from.kv,
        idempotency,
        name,
        query,
        headers,
        body,
        clock: callers.port,
        server: callers.port.options.advertise,
        timeoutMs: callers.timeoutMs,
        beginWait: (waiters) => {
          // A request that may not wait still counts as in progress.
          const signal = this.beginWait(request, from);
          endAnswering();
          upload?.keepWhileWaiting();
          request.onEnd(connection.activity.beginWait(waiters));
          return signal;
        },
        watchPages: from.watchPages,
        memory: this.sender.memoryOf(request),
        compute: from.compute,
        retain: from.retain,
      });
      const answer = (idempotency?: Idempotency): Promise<Reply> =>
        this.answerInLane(request, caller, route, requestOf(caller, idempotency));
      if (idempotencyKey === undefined || request.isSafe || route.isRepeatable) {
        const reply = await answer();
        if (reply.awaited === undefined) return reply;
        // The wait must not take a place in the lane of its route.
        const watcher = callers.of(connection, "watches");
        request.onEnd(watcher.retain());
        return (await changesInTime(requestOf(watcher), reply.awaited)) ? await answer() : reply;
      }
      return await answerOnce(idempotencyKey, caller, callers.port, answer);
    } catch (error) {
      // Count only the HTTP layer's own BUSY rejections. The store has already counted its own, which arrive as a
      // KvError.
      if (error instanceof Problem && error.code === "BUSY") callers.reportRefusal(connection);
      throw error;
    } finally {
      upload?.release();
      releaseConnection?.();
      endAnswering?.();
    }
  }

  private bodyOf(request: HttpRequest, route: Route): RequestBody | undefined {
    if (!hasBody(request.headers)) return undefined;
    return new RequestBody(this.budget, request, route.bodyBytes ?? 0, {
      onAccepted: request.expectsContinue ? () => request.response.writeContinue() : undefined,
      findEarlyProblem: takesJson(route) ? exceededJsonLimitAtStart : undefined,
    });
  }

  private async answerInLane(
    http: HttpRequest,
    { queue }: Caller,
    route: Route,
    request: ApiRequest,
  ): Promise<Reply> {
    if (queue?.tryAdmit(0) === false && !(await queue.wait(0, request.timeoutMs, undefined)))
      throw new Problem(
        "BUSY",
        "too many requests of this kind from your address are in progress; retry later",
      );
    try {
      for (;;) {
        const outcome = await this.tryToAnswer(http, route, request);
        if (typeof outcome !== "number") return outcome;
        await request.memory.waitFor(outcome);
        if (http.connection.socket.destroyed) throw DISCONNECTED;
      }
    } finally {
      queue?.release(0);
    }
  }

  /**
   * Runs a route, and reserves the memory for its reply. If a read's reply does not fit, this returns the room that it
   * needs. The reply is dropped, so that the request holds nothing while it waits to read again.
   */
  private async tryToAnswer(http: HttpRequest, route: Route, request: ApiRequest): Promise<Reply | number> {
    const { memory } = request;
    // Spread a burst of requests over several event loop turns. JSON routes call `compute` themselves for large bodies.
    const start = (): Promise<Reply> => route.answer(request);
    let reply = await (takesJson(route) ? start() : request.compute(start));
    // A watch has moved past its page, and has reserved the memory itself.
    if (route.lane === "watches") return reply;
    const { isReadOnly = http.isSafe, dataBytes = 0 } = reply;
    if (reply.buildJson !== undefined) {
      if (dataBytes > FREE_DATA_BYTES && !tryHold(memory, dataBytes, isReadOnly))
        return isReadOnly ? dataBytes : this.sender.dropped(http, reply);
      const unencoded = reply;
      reply = await request.compute(() => encodedReply(unencoded));
    }
    const bytes = http.method === "HEAD" ? 0 : (reply.body?.length ?? 0);
    if (tryHold(memory, bytes, isReadOnly)) return reply;
    return isReadOnly ? Math.max(bytes, dataBytes) : this.sender.dropped(http, reply);
  }

  private readonly onRequestEnd = (): void => {
    if (--this.requests === 0) this.onIdle?.();
  };

  private beginWait(request: HttpRequest, { waits, compute }: Caller): AbortSignal {
    const { connection } = request;
    const { socket } = connection;
    const endWaiting = this.waiting.take(connection.name, userOrHost(connection, this.callers!.port));
    if (endWaiting === undefined)
      throw new Problem(
        "BUSY",
        "too many clients are waiting at this server; retry later, or try another server",
      );
    request.onEnd(endWaiting);
    const wait = new AbortController();
    const leave = (): void => wait.abort(DISCONNECTED);
    const release = keepConnection(connection);
    waits.add(wait);
    // Run the cleanup within the client's CPU budget, because a client that exits closes all its connections at once.
    const onClose = (): void => void compute(leave);
    // End the wait on a half-close too, because it cannot be distinguished from a client that has exited.
    socket.on("end", onClose).on("close", onClose);
    if (socket.destroyed || socket.readableEnded) leave();
    request.onEnd(() => {
      socket.off("end", onClose).off("close", onClose);
      leave();
      waits.delete(wait);
      release();
    });
    return wait.signal;
  }
}

/** Protects the connection from eviction until the returned function is called. */
function keepConnection(connection: HttpConnection): () => void {
  const release = connection.keep();
  if (release !== undefined) return release;
  throw new Problem("BUSY", TOO_MANY_CONNECTIONS, { headers: { connection: "close" } });
}

function takesJson(route: Route): boolean {
  return route.method === "POST" && route.bodyBytes !== undefined;
}

/** Raises a response's reservation to `bytes`. A small response is counted only if its client leaves it unread. */
function tryHold(memory: ApiRequest["memory"], bytes: number, isReadOnly: boolean): boolean {
  if (bytes <= Math.max(memory.bytes, HTTP_FREE_BYTES)) return true;
  return isReadOnly ? memory.tryHoldInTurn(bytes) : memory.tryHold(bytes);
}
