import { isUnderNohup } from "../base/nohup.ts";

/** The signals that stop a server gracefully. A terminal sends SIGHUP when it closes, and SIGQUIT on Ctrl-\. */
const STOP_SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;
/**
 * The signals that a server ignores. By default, SIGUSR1 opens Node's debugger to every local user, and SIGUSR2 ends
 * the process.
 */
const IGNORED_SIGNALS = ["SIGUSR1", "SIGUSR2"] as const;

let stop: ((signal: NodeJS.Signals) => void) | undefined;

/**
 * Installs a server's signal handlers. Until `onStop` is called, a stop signal exits immediately. Call this before
 * loading the program, because process 1 of a container ignores signals for which it has no handler.
 */
export function answerSignals(): void {
  if (stop !== undefined) return;
  stop = () => process.exit(0);
  for (const signal of STOP_SIGNALS) {
    const isIgnored = signal === "SIGHUP" && isUnderNohup();
    process.on(signal, isIgnored ? () => {} : () => stop!(signal));
  }
  for (const signal of IGNORED_SIGNALS) process.on(signal, () => {});
}

/** Sets the handler for stop signals. It runs for each signal, so possibly more than once. */
export function onStop(handler: (signal: NodeJS.Signals) => void): void {
  answerSignals();
  stop = handler;
}
