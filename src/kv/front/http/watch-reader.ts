import type { CallQueue } from "../../client/calls/call-queue.ts";
import { viewBytes } from "../../client/keys/results.ts";
import type { KvBatch, KvWatchOptions, Watch, WatchPage } from "../../client/watches/watch.ts";
import type { WatchLine } from "../../client/watches/watch-lines.ts";
import { KV_VALUE_MAX, KV_WAIT_MAX_MS } from "../../gen/kv.ts";
import { HTTP_FREE_BYTES } from "../policy.ts";
import { pairsBytes } from "./reply.ts";
import type { ApiRequest } from "./route.ts";
import type { WatchStore } from "./store.ts";

/** The factor by which a page can grow when it is encoded. JSON needs six bytes for a control character. */
const ENCODED_FACTOR = 6;
/** The memory to reserve for a page of watch results before its size is known. */
const FULL_PAGE_BYTES = 2 * KV_VALUE_MAX;

/** Encodes one page of watch results. The output must not refer to the batches, so that they can be freed. */
type Encode<Encoded> = (batches: readonly KvBatch[]) => Encoded;

/**
 * Reads a watch within its caller's budgets. One write can wake thousands of watches, and their pages then wait for CPU
 * time. A watch whose page does not fit in the caller's queue or in the server's memory drops it,
 * and reads it again when there is room.
 *
 * This is not a generator, because a suspended generator would keep its last page in memory.
 */
export class WatchReader<Encoded extends object> {
  /** Whether the server has responded to this watch at least once. */
  isEstablished = false;
  private readonly watch: Watch;
  private readonly line: WatchLine;
  private readonly signal: AbortSignal;
  private readonly queue: CallQueue;
  private readonly memory: ApiRequest["memory"];
  /** The memory that the last page needed, if it was dropped because the server had no room for it. */
  private lackingBytes = 0;
  private readonly compute: ApiRequest["compute"];
  private readonly encode: Encode<Encoded>;

  /** Starts a watch that lasts until the HTTP request ends. */
  constructor(
    request: Pick<ApiRequest, "beginWait" | "compute" | "memory" | "watchPages"> & {
      readonly kv: WatchStore;
    },
    options: KvWatchOptions,
    encode: Encode<Encoded>,
  ) {
    const { kv } = request;
    this.queue = request.watchPages;
    this.memory = request.memory;
    this.compute = request.compute;
    this.encode = encode;
    this.signal = request.beginWait({ watches: 1 });
    this.signal.throwIfAborted();
    this.watch = kv.pagedWatch({ ...options, signal: this.signal });
    this.line = kv.lines.take();
    this.signal.addEventListener("abort", () => kv.lines.giveBack(this.line));
  }

  /**
   * Waits for the next page that has at least one batch, and returns it encoded.
   * @param waitMs  returns how long the next call to the store may wait before it reports its progress
   */
  async next(waitMs?: () => number): Promise<Encoded> {
    try {
      for (;;) {
        this.memory.tryHold(0);
        let encoded = await this.readIfRoom(waitMs?.());
        while (encoded === "must queue") encoded = await this.queueAndRead();
        if (encoded !== "empty") return encoded;
      }
    } catch (error) {
      throw this.signal.aborted ? this.signal.reason : error;
    }
  }

  private async readIfRoom(waitMs: number | undefined): Promise<Encoded | "empty" | "must queue"> {
    // Reading the watch's initial state does not wait for a change, so memory can be reserved first.
    if (this.watch.isInState) return "must queue";
    const page = await this.watch.read(this.line, waitMs);
    this.isEstablished = true;
    if (this.queue.isFull) return "must queue";
    const bytes = pageBytes(page);
    if (!this.tryHold(bytes)) return "must queue";
    this.queue.tryAdmit(bytes);
    return this.consume(page).finally(() => this.queue.release(bytes));
  }

  private async queueAndRead(): Promise<Encoded | "empty" | "must queue"> {
    const { queue, signal } = this;
    while (!queue.tryAdmit(FULL_PAGE_BYTES) && !(await queue.wait(FULL_PAGE_BYTES, KV_WAIT_MAX_MS, signal)))
      signal.throwIfAborted();
    try {
      if (this.lackingBytes > 0) await this.memory.waitFor(this.lackingBytes);
      const page = await this.watch.read(this.line, 0);
      return this.tryHold(pageBytes(page)) ? await this.consume(page) : "must queue";
    } finally {
      queue.release(FULL_PAGE_BYTES);
    }
  }

  /** Reserves the server's memory for a page. The response takes over this reservation. */
  private tryHold(pageBytes: number): boolean {
    const bytes = pageBytes > HTTP_FREE_BYTES ? ENCODED_FACTOR * pageBytes : pageBytes;
    const isHeld = this.memory.tryHoldInTurn(bytes);
    this.lackingBytes = isHeld ? 0 : bytes;
    if (!isHeld) this.memory.tryHold(0);
    return isHeld;
  }

  private consume(page: WatchPage): Promise<Encoded | "empty"> {
    return this.compute(() => {
      this.signal.throwIfAborted();
      const batches = [...this.watch.advance(page, viewBytes)];
      return batches.length === 0 ? "empty" : this.encode(batches);
    });
  }
}

function pageBytes(page: WatchPage): number {
  return pairsBytes("pairs" in page ? page.pairs : page.events.map(({ pair }) => pair));
}
