import type { IncomingMessage, ServerResponse } from "node:http";
import { realClock } from "../front/real-ports.ts";
import { budgetExceeded, type MemoryBudget } from "./memory-budget.ts";
import { Problem } from "./problem.ts";
import type { NextEvents, Reply } from "./route.ts";
import type { HttpVisitor } from "./server.ts";

/** Whatever a value holds, a browser must neither run it nor keep it, nor hand it to another site. */
const SAFETY: Readonly<Record<string, string>> = {
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'; sandbox",
  "cross-origin-resource-policy": "same-origin",
  "x-content-type-options": "nosniff",
};

/** Proxies close a stream that is silent, and a client that has vanished is noticed only by writing. */
const KEEP_ALIVE_MS = 15_000;

const UNTOLD = new Problem(
  "UNCERTAIN",
  "the request succeeded, but its response was dropped because the server is sending too many large responses",
);

export function problemReply(problem: Problem): Reply {
  const { status, headers } = problem;
  return { status, headers: { ...headers, "content-type": "application/problem+json" }, json: problem };
}

/** Encodes the result of `buildJson`. A buffer keeps an unread response outside the V8 heap. */
export function encodedReply({ buildJson, ...reply }: Reply): Reply {
  const bytes = Buffer.from(`${JSON.stringify(buildJson!())}\n`);
  return { ...reply, headers: { ...reply.headers, "content-type": "application/json" }, bytes };
}

/** Writes replies, within the room that there is for them. */
export class Replies {
  private readonly budget: MemoryBudget;
  private readonly onRefused: (visitor: HttpVisitor) => void;

  constructor(budget: MemoryBudget, onRefused: (visitor: HttpVisitor) => void) {
    this.onRefused = onRefused;
    this.budget = budget;
  }

  /** Resolves when all is handed to the system, or the connection has ended. */
  async send(
    visitor: HttpVisitor,
    request: IncomingMessage,
    response: ServerResponse,
    reply: Reply,
  ): Promise<void> {
    const { status = 200, headers, json, bytes = "", events, isReadOnly = request.method === "GET" } = reply;
    if (events !== undefined) return this.stream(visitor, request, response, events);
    const body = json === undefined ? bytes : `${JSON.stringify(json)}\n`;
    const length = Buffer.byteLength(body);
    const taken = request.method === "HEAD" ? 0 : length;
    if (!this.reserve(visitor, taken))
      return this.send(visitor, request, response, problemReply(isReadOnly ? budgetExceeded() : UNTOLD));
    response.writeHead(status, {
      ...SAFETY,
      ...(status !== 304 && {
        "content-type": json === undefined ? "application/octet-stream" : "application/json",
        "content-length": length,
      }),
      ...headers,
    });
    await written(request, (done) => response.end(body, done));
    this.budget.release(visitor.name, taken);
  }

  private reserve(visitor: HttpVisitor, bytes: number): boolean {
    const isReserved = this.budget.take(visitor.name, bytes);
    if (!isReserved) this.onRefused(visitor);
    return isReserved;
  }

  /** A client that is cut off for want of room resumes where it was. */
  private async stream(
    visitor: HttpVisitor,
    request: IncomingMessage,
    response: ServerResponse,
    events: NextEvents,
  ): Promise<void> {
    response.writeHead(200, { ...SAFETY, "content-type": "text/event-stream", "x-accel-buffering": "no" });
    const keepAlive = (): void => {
      if (response.writableLength === 0) response.write(":\n\n");
      cancel = realClock.after(KEEP_ALIVE_MS, keepAlive);
    };
    let cancel = realClock.after(KEEP_ALIVE_MS, keepAlive);
    // A separate function, so that an idle stream does not keep its last events in memory.
    const sendNext = async (): Promise<boolean> => {
      const bytes = await events();
      if (bytes === undefined || !this.reserve(visitor, bytes.length)) return false;
      await written(request, (done) => response.write(bytes, done));
      this.budget.release(visitor.name, bytes.length);
      return true;
    };
    try {
      let isOpen = request.method !== "HEAD";
      while (isOpen) isOpen = (await sendNext()) && !request.socket.destroyed;
    } finally {
      cancel();
      response.end();
    }
  }
}

/** Node drops the callbacks of a connection that breaks. */
function written({ socket }: IncomingMessage, write: (done: () => void) => void): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      socket.off("close", done);
      resolve();
    };
    socket.on("close", done);
    if (socket.destroyed) done();
    else write(done);
  });
}
