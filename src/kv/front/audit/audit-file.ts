import { closeSync, constants, fstatSync, openSync, readSync, statSync, write, writeSync } from "node:fs";
import { isatty } from "node:tty";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";

/** The mode of the audit log. Only the owner may read it, because key names are confidential. */
const MODE = 0o600;
/** The file is opened non-blocking, because a blocked write to an unread pipe or terminal would prevent exit. */
const FLAGS =
  constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK | constants.O_NOCTTY;
/** How much is buffered for a slow or full disk before lines are dropped. */
const WAITING_MAX = 16 << 20;
const WRITE_RETRY_MS = { pipe: 10, disk: 1_000 };
const NOTHING = Buffer.alloc(0);

/** The paths that mean a standard stream. Under systemd, those streams are sockets, which cannot be opened by path. */
const STANDARD: Readonly<Record<string, "stdout" | "stderr">> = {
  "-": "stdout",
  "/dev/stdout": "stdout",
  "/dev/fd/1": "stdout",
  "/proc/self/fd/1": "stdout",
  "/dev/stderr": "stderr",
  "/dev/fd/2": "stderr",
  "/proc/self/fd/2": "stderr",
};

/**
 * An append-only file of lines. Callers never wait for the disk, and lines are buffered while it is full. If the file
 * is renamed or removed, as in log rotation, later lines go to a new file at the same path.
 */
export class AuditFile {
  /** The file's path, or undefined for standard output or standard error. */
  private readonly path: string | undefined;
  private readonly onProblem: (problem: string) => void;
  private readonly onDropped: (() => void) | undefined;
  private fd: number;
  /** The lines of the current write that are not completely written yet. */
  private begun: Buffer = NOTHING;
  /** How many bytes of the first unfinished line are written. After a rotation, the whole line is written again. */
  private writtenBytes = 0;
  /** Lines queued after the current write. */
  private waiting = "";
  /** How many lines were dropped after those in `waiting`. */
  private dropped = 0;
  private isWriting = false;
  /** True if the file was rotated but could not be reopened, so that lines still go to the old file. */
  private isReopenFailing = false;
  private retry: NodeJS.Timeout | undefined;
  /** The last problem reported; cleared when a write succeeds. */
  private problem = "";

  /** @throws the system's error when the file cannot be opened */
  constructor(path: string, onProblem: (problem: string) => void, onDropped?: () => void) {
    const standard = Object.hasOwn(STANDARD, path) ? STANDARD[path] : undefined;
    this.path = standard === undefined ? path : undefined;
    this.fd = standard === undefined ? openSync(path, FLAGS, MODE) : openStandard(standard);
    this.onProblem = onProblem;
    this.onDropped = onDropped;
    if (standard === undefined && endsInPartialLine(path)) this.add("");
  }

  /** Whether all queued lines have been written to the audit log. */
  get isFlushed(): boolean {
    return this.begun.length === 0 && this.waiting === "";
  }

  add(line: string): void {
    if (this.waiting.length > WAITING_MAX) {
      this.dropped += 1;
      this.onDropped?.();
      this.reportProblem("writing is too slow, so audit lines are being dropped");
    } else {
      this.waiting += `${line}\n`;
    }
    if (!this.isWriting) this.write();
  }

  /** Writes what can be written without waiting, for use at exit. */
  finish(): void {
    if (!this.isWriting && !this.isFlushed) this.reopenIfRotated();
    const rest = Buffer.concat([
      this.isWriting ? NOTHING : this.begun.subarray(this.writtenBytes),
      this.takeWaiting(),
    ]);
    try {
      for (let at = 0; at < rest.length;) at += writeSync(this.fd, rest, at);
    } catch (error) {
      this.reportProblem(
        `${errnoOf(error) === "EAGAIN" ? "no process is reading it" : describeSystemError(error)}, so audit lines are being dropped`,
      );
    }
  }

  private write(): void {
    clearTimeout(this.retry);
    if (this.begun.length === 0) {
      if (this.waiting === "") return;
      this.begun = this.takeWaiting();
    }
    this.reopenIfRotated();
    this.isWriting = true;
    write(this.fd, this.begun.subarray(this.writtenBytes), (error, written) => {
      this.isWriting = false;
      if (error !== null) return this.failed(error);
      const end = this.writtenBytes + written;
      const lineStart = this.begun.subarray(0, end).lastIndexOf("\n") + 1;
      this.begun = this.begun.subarray(lineStart);
      this.writtenBytes = end - lineStart;
      if (this.isFlushed && !this.isReopenFailing) this.problem = "";
      this.write();
    });
  }

  /** Empties the queue. If lines were dropped, a line with their count marks the gap. */
  private takeWaiting(): Buffer {
    const { waiting, dropped } = this;
    this.waiting = "";
    this.dropped = 0;
    const gap = dropped === 0 ? "" : `${JSON.stringify({ time: new Date(), dropped, changes: null })}\n`;
    return Buffer.from(waiting + gap);
  }

  private failed(error: Error): void {
    const isSlow = errnoOf(error) === "EAGAIN";
    if (!isSlow) this.reportProblem(describeSystemError(error));
    this.retry = setTimeout(() => this.write(), isSlow ? WRITE_RETRY_MS.pipe : WRITE_RETRY_MS.disk).unref();
  }

  private reopenIfRotated(): void {
    if (this.path === undefined) return;
    try {
      const named = statSync(this.path, { throwIfNoEntry: false });
      const open = fstatSync(this.fd);
      if (named?.ino !== open.ino || named.dev !== open.dev) {
        const before = this.fd;
        this.fd = openSync(this.path, FLAGS, MODE);
        this.writtenBytes = 0;
        closeSync(before);
      } else if (open.isFile() && open.size < this.writtenBytes) {
        // The file was truncated, for example by logrotate's copytruncate, so write the unfinished line again from its
        // start.
        this.writtenBytes = 0;
      }
      this.isReopenFailing = false;
    } catch (error) {
      this.isReopenFailing = true;
      this.reportProblem(`${describeSystemError(error)}; still writing to the previously opened file`);
    }
  }

  private reportProblem(problem: string): void {
    if (problem !== this.problem) this.onProblem(problem);
    this.problem = problem;
  }
}

/** Whether the file lacks a final newline, as after a stop on a full disk. The next line must not be joined to it. */
function endsInPartialLine(path: string): boolean {
  let fd: number | undefined;
  try {
    const file = statSync(path);
    if (!file.isFile() || file.size === 0) return false;
    fd = openSync(path, "r");
    const last = Buffer.alloc(1);
    return readSync(fd, last, 0, 1, file.size - 1) === 1 && last.toString() !== "\n";
  } catch {
    // Assume a complete last line if the file cannot be read. The server may have only write permission.
    return false;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/**
 * Returns a non-blocking descriptor for a standard stream. Node makes a pipe or socket non-blocking when the stream is
 * first accessed, but a terminal has to be reopened.
 */
function openStandard(name: "stdout" | "stderr"): number {
  const { fd } = process[name];
  return isatty(fd) ? openSync(`/dev/${name}`, FLAGS) : fd;
}
