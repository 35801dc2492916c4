/**
 * The process of an embedded server (`sundial-kv/server`). It is `kv_server`, except that it receives its arguments
 * from the application, and ends when the application ends.
 */
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { answerSignals } from "./signals.ts";

/**
 * The IPC message with the server's arguments. They are not on the command line, where other users could see passwords.
 */
export interface StartMessage {
  readonly args: readonly string[];
  /** The directory of a temporary cluster, which its servers delete if the application ends without closing it. */
  readonly temporaryDirectory: string | undefined;
}

/**
 * How long the server may take to shut down after the application has ended, before it kills itself (which loses no
 * data). It is shorter than a server's startup, so a restarted application finds the directory and the port free.
 */
const ORPHAN_TIMEOUT_MS = 100;
const REMOVE_ATTEMPTS = 10;

function kill(): void {
  // Exit through SIGKILL, because process.exit would wait for pending disk operations.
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
      // Ignore the error and try again. The application has ended, so there is nobody to report to.
    }
  }
}

answerSignals();
const [message] = (await once(process, "message")) as [StartMessage];
// Stop when the IPC channel closes. That happens however the application ends, even by SIGKILL.
if (process.connected) process.once("disconnect", () => endWithApplication(message));
else endWithApplication(message);
const { runServer } = await import("./kv-server/program.ts");
await runServer([process.execPath, "kv_server", ...message.args]);
// Ignore a failure to send. It means that the application has ended, and this process then stops anyway.
process.send!("started", () => {});
