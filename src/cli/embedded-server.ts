/**
 * The process of an embedded server (`sundial-kv/server`). It is `kv_server`, except that it receives its arguments
 * from the application, and ends when the application ends.
 */
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { answerSignals } from "./signals.ts";

/** The application's only message. Unlike a command line, it hides passwords from other users. */
export interface StartMessage {
  readonly args: readonly string[];
  /** The directory of a temporary cluster, which its servers delete if the application ends without closing it. */
  readonly temporaryDirectory: string | undefined;
}

/**
 * The time for a graceful shutdown after the application has ended. It is shorter than a start, so that a restarted
 * application finds the directory and the port free. Being killed loses no data.
 */
const ORPHAN_TIMEOUT_MS = 100;
const REMOVE_ATTEMPTS = 10;

function kill(): void {
  // Unlike process.exit, this does not wait for pending disk operations.
  process.kill(process.pid, "SIGKILL");
}

function endWithApplication({ temporaryDirectory }: StartMessage): void {
  if (temporaryDirectory === undefined) {
    setTimeout(kill, ORPHAN_TIMEOUT_MS);
    process.kill(process.pid, "SIGTERM");
    return;
  }
  removeSharedDirectory(temporaryDirectory);
  kill();
}

/**
 * Deletes the cluster's directory. It retries, because the other servers create and delete files there concurrently.
 */
function removeSharedDirectory(directory: string): void {
  for (let attempt = 0; attempt < REMOVE_ATTEMPTS && existsSync(directory); attempt++) {
    try {
      rmSync(directory, { recursive: true, force: true });
    } catch {
      // The application has ended, so the error cannot be reported.
    }
  }
}

answerSignals();
const [message] = (await once(process, "message")) as [StartMessage];
// The operating system closes the channel however the application ends, even by SIGKILL.
if (process.connected) process.once("disconnect", () => endWithApplication(message));
else endWithApplication(message);
const { runServer } = await import("./kv-server/program.ts");
await runServer([process.execPath, "kv_server", ...message.args]);
// Sending fails only if the application has ended, which is handled above.
process.send!("started", () => {});
