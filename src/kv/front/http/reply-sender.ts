import { STREAM_KEEP_ALIVE_MS } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import type { HttpConnection } from "./connection.ts";
import { budgetExceeded, type MemoryBudget } from "./memory-budget.ts";
import { Problem } from "./problem.ts";
import { bodyOf, type NextEvents, problemReply, type Reply, writeReply, written } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

/** Security headers that stop a browser from executing a stored value, caching it or exposing it to another site. */
const SAFETY = Object.entries({
  "cache-control": "no-store",
  "content-security-policy": "default-src 'none'; frame-ancestors 'none'; sandbox",
  "cross-origin-resource-policy": "same-origin",
  "x-content-type-options": "nosniff",
}).flat();

const RESPONSE_DROPPED = new Problem(
  "UNCERTAIN",
  "the request succeeded, but its response was dropped because the server is sending too many large responses",
);

/** Sends the API's replies within the memory budget. */
export class ReplySender {
  private readonly budget: MemoryBudget;
  private readonly onRefused: (connection: HttpConnection) => void;

  constructor(budget: MemoryBudget, onRefused: (connection: HttpConnection) => void) {
    this.onRefused = onRefused;
    this.budget = budget;
  }

  /** Sends a reply. Returns a promise if it has not been sent completely yet. */
  send(request: HttpRequest, reply: Reply): Promise<void> | undefined {
    const { connection } = request;
    const { events, isReadOnly = request.isSafe } = reply;
    if (events !== undefined) return this.stream(request, events);
    const body = bodyOf(reply);
    const bytes = request.method === "HEAD" ? 0 : Buffer.byteLength(body);
    if (!this.reserve(connection, bytes))
      return this.send(request, problemReply(isReadOnly ? budgetExceeded() : RESPONSE_DROPPED));
    request.onEnd(() => this.budget.release(connection.name, bytes));
    return writeReply(request, SAFETY, reply, body);
  }

  private reserve(connection: HttpConnection, bytes: number): boolean {
    const isReserved = this.budget.take(connection.name, bytes);
    if (!isReserved) {
      connection.activity.refusals += 1;
      this.onRefused(connection);
    }
    return isReserved;
  }

  /** Sends server-sent events. The stream ends if the memory budget runs out, and the client can then resume it. */
  private async stream(request: HttpRequest, events: NextEvents): Promise<void> {
    const { connection, response } = request;
    response.writeHead(200, [...SAFETY, "content-type", "text/event-stream", "x-accel-buffering", "no"]);
    const keepAlive = (): void => {
      if (response.writableLength === 0) response.write(":\n\n");
      cancel = realClock.after(STREAM_KEEP_ALIVE_MS, keepAlive);
    };
    let cancel = realClock.after(STREAM_KEEP_ALIVE_MS, keepAlive);
    // Sends the next events. It is a function of its own so that they can be garbage-collected while the stream is
    // idle.
    const sendNext = async (): Promise<boolean> => {
      const bytes = await events();
      if (bytes === undefined || !this.reserve(connection, bytes.length)) return false;
      await written(request, (done) => response.write(bytes, done));
      this.budget.release(connection.name, bytes.length);
      return true;
    };
    try {
      let isOpen = request.method !== "HEAD";
      while (isOpen) isOpen = (await sendNext()) && !connection.socket.destroyed;
    } finally {
      cancel();
      response.end();
    }
  }
}
