import type { IncomingMessage } from "node:http";
import type { ResourceUse } from "../../protocol/resources.ts";
import { MemoryPool } from "../fairness/memory-pool.ts";
import { HTTP_FREE_BYTES, HTTP_POOL_BYTES } from "../policy.ts";
import { realClock } from "../real-ports.ts";
import { Problem } from "./problem.ts";

/** The read limit per request and turn of the event loop. Node.js would otherwise read up to 2 MiB per connection. */
const BYTES_PER_TURN = 32 << 10;
/** The pause between reads of a rejected request body. It limits this useless work to about 10 MB per second. */
const REJECTED_PAUSE_MS = 5;
const NO_BODY = Buffer.alloc(0);

export interface BodyHooks {
  /** Called when the headers give no reason to reject the body. */
  readonly onAccepted?: (() => void) | undefined;
  /** Checks the first chunk. If it returns a problem, the body is read to its end, but not kept. */
  readonly findEarlyProblem?: ((start: Buffer) => Problem | undefined) | undefined;
}

/** The memory for bodies that are being received, and for replies that their clients have not read. */
export class MemoryBudget {
  private readonly pool = new MemoryPool(HTTP_POOL_BYTES);
  private readonly heldBytes = new Map<string, number>();

  get use(): ResourceUse {
    return { ...this.pool.use, holders: () => this.heldBytes };
  }

  /**
   * Reserves memory, which must be released later. Returns false if the caller has used up its share.
   * @param messageBytes  the size so far of the message that these bytes belong to
   */
  take(caller: string, bytes: number, messageBytes: number = bytes): boolean {
    if (messageBytes > HTTP_FREE_BYTES && !this.pool.admits(this.heldBytes.get(caller) ?? 0, bytes))
      return false;
    this.add(caller, bytes);
    return true;
  }

  release(caller: string, bytes: number): void {
    this.add(caller, -bytes);
  }

  private add(caller: string, bytes: number): void {
    const heldBytes = (this.heldBytes.get(caller) ?? 0) + bytes;
    this.pool.usedBytes += bytes;
    if (heldBytes === 0) this.heldBytes.delete(caller);
    else this.heldBytes.set(caller, heldBytes);
  }

  /**
   * Reads a request body and reserves memory as it arrives. On success, the caller must release that memory.
   * @throws Problem
   */
  readBody(
    caller: string,
    request: IncomingMessage,
    limitBytes: number,
    { onAccepted, findEarlyProblem }: BodyHooks = {},
  ): Promise<Buffer> | Buffer {
    const {
      "content-length": length = "0",
      "transfer-encoding": chunked,
      "content-encoding": coding = "identity",
    } = request.headers;
    if (length === "0" && chunked === undefined) return NO_BODY;
    const tooLarge = (): Problem =>
      new Problem(
        "TOO_LARGE",
        limitBytes === 0
          ? "this request must not have a body"
          : `the body exceeds the limit of ${limitBytes} bytes`,
      );
    return new Promise((resolve, reject) => {
      if (Number(length) > limitBytes) throw tooLarge();
      if (coding.toLowerCase() !== "identity")
        throw new Problem(
          "INVALID",
          `Content-Encoding ${coding} is not supported; send the body uncompressed`,
          {
            status: 415,
            headers: { "accept-encoding": "identity" },
          },
        );
      if (chunked !== undefined && chunked.toLowerCase() !== "chunked")
        throw new Problem("INVALID", `Transfer-Encoding ${chunked} is not supported; use only chunked`, {
          status: 501,
        });
      if ("content-range" in request.headers)
        throw new Problem("INVALID", "Content-Range is not supported; send the whole body");
      onAccepted?.();
      // Copy the chunks into one buffer, because each retained chunk costs about a hundred bytes of overhead.
      let body: Buffer = NO_BODY;
      let bytes = 0;
      let receivedBytes = 0;
      let earlyProblem: Problem | undefined;
      const end = (problem: Problem | undefined = earlyProblem): void => {
        request.off("data", add).off("end", end).off("close", cutOff);
        if (problem === undefined) return void resolve(body.subarray(0, bytes));
        this.release(caller, bytes);
        reject(problem);
      };
      const cutOff = (): void => end(new Problem("INVALID", "the request body is incomplete"));
      const add = (chunk: Buffer): void => {
        if (receivedBytes === 0 && chunk.length !== Number(length)) earlyProblem = findEarlyProblem?.(chunk);
        receivedBytes += chunk.length;
        if (receivedBytes > limitBytes) return void end(tooLarge());
        if (earlyProblem !== undefined) return;
        if (!this.take(caller, chunk.length, receivedBytes)) return void end(budgetExceeded());
        if (receivedBytes > body.length) {
          const grownBytes = Math.min(2 * bytes, Number(length) || limitBytes);
          body = Buffer.concat([body], Math.max(receivedBytes, grownBytes));
        }
        chunk.copy(body, bytes);
        bytes = receivedBytes;
      };
      request.on("data", add).on("end", end).on("close", cutOff);
      limitBytesPerTurn(request, () => earlyProblem !== undefined);
    });
  }
}

function limitBytesPerTurn(request: IncomingMessage, isRejected: () => boolean): void {
  let bytes = 0;
  const resume = (): void => void request.resume();
  request.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes < BYTES_PER_TURN) return;
    bytes = 0;
    request.pause();
    if (isRejected()) realClock.after(REJECTED_PAUSE_MS, resume);
    else realClock.endOfTurn(resume);
  });
}

export function budgetExceeded(): Problem {
  return new Problem("BUSY", "too many large requests and responses are in progress; retry later");
}
