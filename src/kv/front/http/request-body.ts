import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Upload } from "../../../oncrpc/connection-budget.ts";
import { API_RECEIVE_TIMEOUT_MS, HTTP_FREE_BYTES, HTTP_ROOM_WAIT_MS } from "../policy.ts";
import type { HttpConnection } from "./connection.ts";
import type { MemoryBudget, Transfer } from "./memory-budget.ts";
import { Problem } from "./problem.ts";

/** The read limit per request and turn of the event loop. Node.js would otherwise read up to 2 MiB per connection. */
const BYTES_PER_TURN = 32 << 10;
/** The pause between reads of a rejected request body. It limits this useless work to about 10 MB per second. */
const REJECTED_PAUSE_MS = 5;
/** The copies of a body while its request runs: as received, as the in-process client encodes it, and in its stream. */
const BODY_COPIES = 3;
export const NO_BODY: Buffer = Buffer.alloc(0);

export interface BodySource {
  readonly connection: Pick<HttpConnection, "name" | "timesOwnUpload">;
  readonly message: IncomingMessage;
}

export interface BodyHooks {
  /** Called when the headers give no reason to reject the body, and there is room for it. */
  readonly onAccepted?: (() => void) | undefined;
  /** Checks the first chunk. If it returns a problem, the body is read to its end, but not kept. */
  readonly findEarlyProblem?: ((start: Buffer) => Problem | undefined) | undefined;
}

/** Whether a request has a body. */
export function hasBody({
  "content-length": length = "0",
  "transfer-encoding": chunked,
}: IncomingHttpHeaders): boolean {
  return length !== "0" || chunked !== undefined;
}

/** A request's body and its memory. A large body stays unread until the `UploadQueue` has room for it. */
export class RequestBody implements Transfer {
  /** The memory that is charged for the body. */
  bytes = 0;
  private readonly budget: MemoryBudget;
  private readonly source: BodySource;
  private readonly limitBytes: number;
  private readonly hooks: BodyHooks;
  /** The Content-Length, or undefined for a chunked body. */
  private readonly length: number | undefined;
  private buffer: Buffer = NO_BODY;
  private receivedBytes = 0;
  private turnBytes = 0;
  private earlyProblem: Problem | undefined;
  private upload: Upload | undefined;
  private isAccepted = false;
  private isWaiting = false;
  /** Settles the result of `read`. It is undefined before and after the reading. */
  private settle: ((outcome: Buffer | Problem) => void) | undefined;
  private unwatch: (() => void) | undefined;
  private cancelTimeout: (() => void) | undefined;
  private endWork: (() => void) | undefined;

  /** @throws Problem if the headers announce a body that is too large or not supported */
  constructor(budget: MemoryBudget, source: BodySource, limitBytes: number, hooks: BodyHooks = {}) {
    const { headers } = source.message;
    this.budget = budget;
    this.source = source;
    this.limitBytes = limitBytes;
    this.hooks = hooks;
    this.length = Number(headers["content-length"]) || undefined;
    if ((this.length ?? 0) > limitBytes) throw tooLarge(limitBytes);
    requireSupported(headers);
  }

  /** Reads the body. Its memory stays charged until `release` is called. Rejects with `Problem`. */
  read(): Promise<Buffer> {
    const { message } = this.source;
    return new Promise((resolve, reject) => {
      this.settle = (outcome) => (outcome instanceof Problem ? reject(outcome) : resolve(outcome));
      message.on("data", this.onData).on("end", this.onEnd).on("close", this.onClose);
      if (message.destroyed) return this.onClose();
      // A chunked body is assumed to be small until it turns out large, unless its client asks before it sends.
      const expectedBytes = this.length ?? (this.hooks.onAccepted === undefined ? 0 : this.limitBytes);
      if (expectedBytes > HTTP_FREE_BYTES) this.beginUpload();
      if (this.mayContinue()) this.accept();
    });
  }

  /**
   * Lets other uploads start, because this request begins a long wait.
   * @throws Problem if there is no room to keep the body for that long
   */
  keepWhileWaiting(): void {
    const { budget, bytes } = this;
    this.release();
    if (this.receivedBytes > HTTP_FREE_BYTES && !budget.admits(this.source.connection.name, bytes))
      throw budget.refuse();
    this.charge(bytes);
  }

  release(): void {
    this.charge(0);
    this.endWork?.();
    this.endWork = undefined;
  }

  isStalled(): boolean {
    return this.bytes > 0 && this.upload?.reservedBytes === 0;
  }

  giveUp(): void {
    this.finish(this.budget.refuse());
  }

  private beginUpload(): void {
    this.upload = this.budget.uploads.begin(this.length ?? this.limitBytes, () => this.onRoom());
    this.unwatch = this.budget.watch("receiving", this);
  }

  /** Returns whether more of the body may be read. If not, the request is paused until there is room. */
  private mayContinue(): boolean {
    if (this.upload?.mayContinue(this.receivedBytes) !== false) return true;
    this.isWaiting = true;
    this.source.message.pause();
    if (this.cancelTimeout === undefined) this.limitTime();
    return false;
  }

  private onRoom(): void {
    this.isWaiting = false;
    this.accept();
    this.source.message.resume();
  }

  /** Replaces Node's timeout for the request, which would count the wait for room against the client. */
  private limitTime(): void {
    const { clock } = this.budget;
    const timeOut = (): void => this.finish(this.isWaiting ? this.budget.refuse() : tooSlow());
    this.source.connection.timesOwnUpload = true;
    this.cancelTimeout = clock.after(HTTP_ROOM_WAIT_MS, () => {
      if (this.isWaiting) timeOut();
      else this.cancelTimeout = clock.after(API_RECEIVE_TIMEOUT_MS, timeOut);
    });
  }

  private accept(): void {
    if (!this.isAccepted) this.hooks.onAccepted?.();
    this.isAccepted = true;
  }

  private readonly onData = (chunk: Buffer): void => {
    if (this.settle !== undefined) this.add(chunk);
    this.turnBytes += chunk.length;
    if (this.turnBytes < BYTES_PER_TURN) return;
    const { clock } = this.budget;
    this.turnBytes = 0;
    this.source.message.pause();
    if (this.earlyProblem === undefined) clock.endOfTurn(this.resume);
    else clock.after(REJECTED_PAUSE_MS, this.resume);
  };

  private readonly resume = (): void => {
    if (!this.isWaiting) this.source.message.resume();
  };

  private readonly onEnd = (): void => this.finish(this.earlyProblem);

  private readonly onClose = (): void =>
    this.finish(new Problem("INVALID", "the request body is incomplete"));

  private add(chunk: Buffer): void {
    const at = this.receivedBytes;
    if (at === 0 && chunk.length !== this.length) this.earlyProblem = this.hooks.findEarlyProblem?.(chunk);
    this.receivedBytes += chunk.length;
    if (this.receivedBytes > this.limitBytes) return void this.finish(tooLarge(this.limitBytes));
    if (this.earlyProblem !== undefined) return void this.upload?.end();
    this.store(chunk, at);
    if (this.receivedBytes === this.length) return;
    if (this.upload === undefined && this.receivedBytes > HTTP_FREE_BYTES) this.beginUpload();
    this.mayContinue();
  }

  /** Collects the chunks in one buffer, because each retained chunk costs about a hundred bytes of overhead. */
  private store(chunk: Buffer, at: number): void {
    if (this.receivedBytes <= this.buffer.length) return void chunk.copy(this.buffer, at);
    const grownBytes = Math.max(this.receivedBytes, Math.min(2 * at, this.length ?? this.limitBytes));
    // The first chunk needs no copy, because Node.js gives it memory of its own. Most bodies have no second chunk.
    this.buffer = at === 0 ? chunk : Buffer.concat([this.buffer.subarray(0, at), chunk], grownBytes);
    this.charge(this.buffer.length);
  }

  private finish(problem: Problem | undefined): void {
    const { settle, upload, source } = this;
    if (settle === undefined) return;
    const outcome = problem ?? this.buffer.subarray(0, this.receivedBytes);
    this.settle = undefined;
    this.buffer = NO_BODY;
    source.message.off("end", this.onEnd).off("close", this.onClose);
    source.connection.timesOwnUpload = false;
    this.cancelTimeout?.();
    this.unwatch?.();
    if (problem !== undefined) this.charge(0);
    else if (upload !== undefined) {
      this.charge(BODY_COPIES * this.receivedBytes);
      this.endWork = this.budget.uploads.work(this.bytes);
    }
    upload?.end();
    // Discard the rest of a rejected body, so that its client gets to read the response.
    if (this.isWaiting) source.message.resume();
    this.isWaiting = false;
    settle(outcome);
  }

  private charge(bytes: number): void {
    this.budget.add(this.source.connection.name, bytes - this.bytes);
    this.bytes = bytes;
  }
}

function requireSupported(headers: IncomingHttpHeaders): void {
  const { "transfer-encoding": chunked, "content-encoding": coding = "identity" } = headers;
  if (coding.toLowerCase() !== "identity")
    throw new Problem("INVALID", `Content-Encoding ${coding} is not supported; send the body uncompressed`, {
      status: 415,
      headers: { "accept-encoding": "identity" },
    });
  if (chunked !== undefined && chunked.toLowerCase() !== "chunked")
    throw new Problem("INVALID", `Transfer-Encoding ${chunked} is not supported; use only chunked`, {
      status: 501,
    });
  if ("content-range" in headers)
    throw new Problem("INVALID", "Content-Range is not supported; send the whole body");
}

function tooLarge(limitBytes: number): Problem {
  const detail =
    limitBytes === 0
      ? "this request must not have a body"
      : `the body exceeds the limit of ${limitBytes} bytes`;
  return new Problem("TOO_LARGE", detail);
}

function tooSlow(): Problem {
  return new Problem("INVALID", "the request did not arrive in time", {
    status: 408,
    headers: { connection: "close" },
  });
}
