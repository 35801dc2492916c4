import type { IncomingMessage } from "node:http";
import { realClock } from "../front/real-ports.ts";
import { Problem } from "./problem.ts";

const BYTES_MAX = 128 << 20;
/** A request, and a reply of no more than this, count as the connection's own. */
const FREE_BYTES = 16 << 10;
/** Node.js would read up to 2 MiB from each connection in one turn of the event loop. */
const BYTES_PER_TURN = 32 << 10;
const NO_BODY = Buffer.alloc(0);

/** The memory for bodies that are being received, and for replies that their clients have not read. */
export class MemoryBudget {
  private bytes = 0;

  /** Reserves memory, which the caller must release. Returns false if the budget is exhausted. */
  take(bytes: number): boolean {
    if (bytes > FREE_BYTES && this.bytes + bytes > BYTES_MAX) return false;
    this.bytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.bytes -= bytes;
  }

  /**
   * Reads a request body and reserves memory as it arrives. On success, the caller must release that memory.
   * @throws Problem
   */
  readBody(request: IncomingMessage, limitBytes: number): Promise<Buffer> | Buffer {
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
      if (coding !== "identity" || "content-range" in request.headers)
        throw new Problem(
          "INVALID",
          "Content-Encoding and Content-Range are not supported; send the whole body uncompressed",
        );
      // One buffer: a chunk of one byte takes a hundred.
      let body: Buffer = NO_BODY;
      let bytes = 0;
      let pauseAtBytes = BYTES_PER_TURN;
      const end = (problem?: Problem): void => {
        request.off("data", add).off("end", end).off("close", cutOff);
        if (problem === undefined) resolve(body.subarray(0, bytes));
        else this.release(bytes);
        reject(problem);
      };
      const cutOff = (): void => end(new Problem("INVALID", "the request body is incomplete"));
      const add = (chunk: Buffer): void => {
        const needed = bytes + chunk.length;
        if (needed > body.length)
          body = Buffer.concat([body], Math.max(needed, Math.min(2 * bytes, Number(length) || limitBytes)));
        chunk.copy(body, bytes);
        bytes = needed;
        this.bytes += chunk.length;
        if (bytes > limitBytes) end(tooLarge());
        else if (bytes > FREE_BYTES && this.bytes > BYTES_MAX) end(budgetExceeded());
        else if (bytes >= pauseAtBytes) {
          pauseAtBytes = bytes + BYTES_PER_TURN;
          request.pause();
          realClock.endOfTurn(() => request.resume());
        }
      };
      request.on("data", add).on("end", end).on("close", cutOff);
    });
  }
}

export function budgetExceeded(): Problem {
  return new Problem("BUSY", "too many large requests and responses are in progress; retry later");
}
