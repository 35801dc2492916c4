import { constants } from "node:os";
import { isUnderNohup } from "../../base/nohup.ts";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** A shell reports the end by a signal as this number plus the signal's number. */
const SIGNALLED = 128;

type Close = () => Promise<void>;

/** The `close` functions of this process's servers. They share one listener, so that the process waits for them all. */
const servers = new Set<Close>();

/**
 * Calls `close` when the process is asked to stop. A second signal ends the process at once.
 * @returns a function that cancels this, which `close` must call
 */
export function closeOnSignals(close: Close): () => void {
  // This must be detected now, while the terminal and the parent process exist.
  isUnderNohup();
  // Run before the program's listeners, because those added with `once` are gone afterwards.
  if (servers.size === 0) for (const signal of SIGNALS) process.prependListener(signal, onSignal);
  servers.add(close);
  return () => {
    servers.delete(close);
    if (servers.size === 0) for (const signal of SIGNALS) process.off(signal, onSignal);
  };
}

async function onSignal(signal: NodeJS.Signals): Promise<void> {
  const isHandledByProgram = process.listenerCount(signal) > 1;
  // Many servers reload their configuration on SIGHUP.
  if (signal === "SIGHUP" && (isHandledByProgram || isUnderNohup())) return;
  await Promise.all([...servers].map((close) => close()));
  if (isHandledByProgram) return;
  // The kernel does not end process 1 of a container for a signal without a handler.
  if (process.pid === 1) process.exit(SIGNALLED + constants.signals[signal]);
  process.kill(process.pid, signal);
}
