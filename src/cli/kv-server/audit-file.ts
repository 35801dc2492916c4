import { openSync, write, writeSync } from "node:fs";
import { describeSystemError } from "../../base/system-error.ts";

/** Key names are confidential, so only the owner may read this file. */
const MODE = 0o600;
/** How much is buffered for a slow or full disk before lines are dropped. */
const WAITING_MAX = 16 << 20;
const NOTHING = Buffer.alloc(0);

/**
 * An append-only file of lines. Callers never wait for the disk. While the disk is full, lines are buffered,
 * and each new line retries the write.
 */
export class AuditFile {
  private readonly fd: number;
  private readonly onProblem: (problem: string) => void;
  /** The part of the current write that the disk has not accepted yet. */
  private begun: Buffer = NOTHING;
  /** Lines queued after the current write. */
  private waiting = "";
  private isWriting = false;
  /** The last problem reported; cleared when a write succeeds. */
  private problem = "";

  /** @throws the system's error when the file cannot be opened */
  constructor(path: string, onProblem: (problem: string) => void) {
    this.fd = openSync(path, "a", MODE);
    this.onProblem = onProblem;
  }

  add(line: string): void {
    if (this.waiting.length > WAITING_MAX) this.tell("it takes too long, and lines are lost");
    else this.waiting += `${line}\n`;
    if (!this.isWriting) this.write();
  }

  /** Flushes the buffer synchronously, for use at exit. */
  finish(): void {
    const begun = this.isWriting ? NOTHING : this.begun;
    try {
      writeSync(this.fd, Buffer.concat([begun, Buffer.from(this.waiting)]));
    } catch (error) {
      this.tell(describeSystemError(error));
    }
    this.waiting = "";
  }

  private write(): void {
    if (this.begun.length === 0) {
      this.begun = Buffer.from(this.waiting);
      this.waiting = "";
    }
    if (this.begun.length === 0) return;
    this.isWriting = true;
    write(this.fd, this.begun, (error, written) => {
      this.isWriting = false;
      if (error !== null) {
        this.tell(describeSystemError(error));
        return;
      }
      this.problem = "";
      this.begun = this.begun.subarray(written);
      this.write();
    });
  }

  private tell(problem: string): void {
    if (problem !== this.problem) this.onProblem(problem);
    this.problem = problem;
  }
}
