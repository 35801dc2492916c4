import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import * as assert from "uvu/assert";

/** A driver that has not answered after this time is stuck, and is killed. */
const STUCK_MS = 90_000;

export interface DriverOptions {
  /** For one call, with all its tries. Default: longer than any machine needs. */
  readonly timeoutMs?: number;
  /** Default: 0, which selects the client's own default. */
  readonly tryTimeoutMs?: number;
  readonly certs?: string;
  /** The value of the environment variable `DEBUG`. */
  readonly debug?: string;
}

/**
 * A program that uses the client of one language: `PROGRAM SERVERS TIMEOUT_MS TRY_TIMEOUT_MS [CERTS]`. It answers each
 * line of its input with one line, which is `error CODE` where the client fails; `-` is "none". `drivers/driver.ts` has the commands.
 */
export class Driver {
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly lines: AsyncIterator<string>;
  private errors = "";

  constructor(command: readonly string[], servers: readonly string[], options: DriverOptions) {
    const { timeoutMs = 60_000, tryTimeoutMs = 0, certs = "", debug = process.env["DEBUG"] } = options;
    const args = [...command.slice(1), servers.join(), String(timeoutMs), String(tryTimeoutMs), certs];
    this.child = spawn(command[0]!, args, { env: { ...process.env, DEBUG: debug } });
    this.child.stdin.on("error", () => {});
    this.child.stderr.on("data", (chunk) => {
      this.errors += chunk;
    });
    this.lines = createInterface(this.child.stdout)[Symbol.asyncIterator]();
  }

  async ask(line: string): Promise<string> {
    this.child.stdin.write(`${line}\n`);
    const timer = setTimeout(() => this.signal("SIGKILL"), STUCK_MS);
    const { done, value } = await this.lines.next();
    clearTimeout(timer);
    if (done) throw new Error(`the driver exited or was stuck at "${line}":\n${this.errors}`);
    return value;
  }

  /** @param dialogue  each line is `command → answer`; a `#` in the answer is any number */
  async says(...dialogue: readonly string[]): Promise<void> {
    for (const step of dialogue) {
      const [line = "", wanted = ""] = step.split(" → ");
      const answer = await this.ask(line);
      assert.is(
        wanted.includes("#") ? answer.replace(/\d+/g, "#") : answer,
        wanted,
        `${line}\n${this.errors}`,
      );
    }
  }

  /** What the driver has written to standard error, including the client's warnings. */
  get log(): string {
    return this.errors;
  }

  get pid(): number {
    return this.child.pid!;
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }
}
