import { isUnderNohup } from "../base/nohup.ts";

/**
 * All of these mean the same to a server: hand over, answer, and end. A terminal sends the last two when it
 * is closed, and by Ctrl-\.
 */
const STOP_SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;
/**
 * By default, the first opens Node's debugger to every user of the machine, and the second ends the process.
 */
const IGNORED_SIGNALS = ["SIGUSR1", "SIGUSR2"] as const;

let stop: ((signal: NodeJS.Signals) => void) | undefined;

/**
 * Takes over from Node what signals do to a server. Until `onStop` it simply ends: to be called before the
 * program is loaded, since process 1 of a container is not ended by a signal that it does not listen to.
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

/** @param handler  called with each signal to stop, of which there may be several */
export function onStop(handler: (signal: NodeJS.Signals) => void): void {
  answerSignals();
  stop = handler;
}
