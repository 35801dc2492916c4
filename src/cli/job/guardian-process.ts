import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { fileURLToPath } from "node:url";
import { resolverFlags } from "../../base/resolver-flags.ts";
import type { GuardedJob } from "./guardian.ts";

/** Starts and instructs the process of `guardian.ts`, which cleans up if this process is killed. */
export class Guardian {
  private readonly input: Socket;
  private readonly directory: string | undefined;

  /** @param directory  a temporary directory to delete at the end */
  constructor(directory: string | undefined) {
    this.directory = directory;
    const child = spawn(process.execPath, [...resolverFlags(), guardianFile()], {
      env: { ...process.env, NODE_OPTIONS: "" },
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    child.on("error", () => {}).unref();
    this.input = (child.stdin as Socket).on("error", () => {}).unref();
    this.guard({});
  }

  /** Replaces the job that the guardian guards. */
  guard(job: Omit<GuardedJob, "directory">): void {
    const guarded: GuardedJob = { ...job, directory: this.directory };
    if (this.input.writable) this.input.write(`${JSON.stringify(guarded)}\n`);
  }

  /** Lets the guardian clean up what it still guards, and exit. */
  close(): void {
    this.input.end();
  }
}

/** Returns the path of the guardian script in `dist/`, whether this code runs in a program's bundle or, in tests, from `src/`. */
function guardianFile(): string {
  const paths = ["../job/guardian.js", "../../../dist/cli/job/guardian.js"];
  return paths.map((path) => fileURLToPath(new URL(path, import.meta.url))).find(existsSync)!;
}
