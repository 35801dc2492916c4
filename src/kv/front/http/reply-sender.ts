import { HTTP_FREE_BYTES, STREAM_KEEP_ALIVE_MS } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import type { HttpConnection } from "./connection.ts";
import { type MemoryBudget, ResponseMemory } from "./memory-budget.ts";
import { Problem } from "./problem.ts";
import { bodyOf, type NextEvents, problemReply, type Reply, writeReply } from "./reply.ts";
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

  /** Returns the memory of a request's response. It is freed when the request ends. */
  memoryOf(request: HttpRequest): ResponseMemory {
    request.memory ??= new ResponseMemory(this.budget, request.connection.name);
    return request.memory;
  }

  /** Sends a reply. Returns a promise if it has not been sent completely yet. */
  send(request: HttpRequest, reply: Reply): Promise<void> | undefined {
    if (reply.events !== undefined) return this.stream(request, reply.events);
    const memory = this.memoryOf(request);
    const body = bodyOf(reply);
    const bytes = request.method === "HEAD" ? 0 : Buffer.byteLength(body, reply.encoding);
    if (bytes > HTTP_FREE_BYTES && !memory.tryHold(bytes))
      return this.send(request, this.dropped(request, reply));
    const sending = writeReply(request, SAFETY, reply, body, () => memory.noteProgress());
    if (sending === undefined) return undefined;
    memory.tryHold(bytes);
    return memory.whileSending(sending, () => this.closeStalled(request.connection));
  }

  /** Returns the reply that replaces a reply for which there is no memory. */
  dropped(request: HttpRequest, { isReadOnly = request.isSafe }: Reply): Reply {
    const busy = this.refuse(request.connection);
    return problemReply(isReadOnly ? busy : RESPONSE_DROPPED);
  }

  private refuse(connection: HttpConnection): Problem {
    connection.activity.refusals += 1;
    this.onRefused(connection);
    return this.budget.refuse();
  }

  private closeStalled(connection: HttpConnection): void {
    if (connection.socket.destroyed) return;
    this.refuse(connection);
    connection.socket.destroy();
  }

  /** Sends a part of an event stream. Resolves to false if there is no memory for it. */
  private async sendEvents(request: HttpRequest, bytes: Uint8Array): Promise<boolean> {
    const { connection } = request;
    const memory = this.memoryOf(request);
    if (!memory.tryHold(bytes.length)) {
      this.refuse(connection);
      return false;
    }
    const sending = connection.writer.write(request, bytes, () => memory.noteProgress());
    await memory.whileSending(sending, () => this.closeStalled(connection));
    memory.tryHold(0);
    return true;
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
      return bytes !== undefined && this.sendEvents(request, bytes);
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
