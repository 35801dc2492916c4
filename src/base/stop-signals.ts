/** Closes the servers and mounts of a program that uses the libraries, when its process is asked to stop. */
import { constants } from "node:os";
import { isUnderNohup } from "./nohup.ts";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** A shell reports the end by a signal as this number plus the signal's number. */
const SIGNALLED = 128;

/**
 * How long a further signal counts as the same request to stop. A wrapper such as npm forwards the Ctrl-C that the
 * terminal has already sent to the whole process group.
 */
const REPEAT_WINDOW_MS = 500;

/** Marks this module's listener, so that two copies of the package in one process recognise each other. */
const OWN_LISTENER = Symbol.for("sundial.stop-signals");

/** A server or a mount. */
export interface Stoppable {
  close(): Promise<unknown>;
  /** Whether a later signal ends the process without waiting for `close`. */
  readonly isInterruptible: boolean;
  /** Whether to leave SIGHUP to a program that listens for it, for example to reload its configuration. */
  readonly leavesHangUpToProgram: boolean;
}

/** All of them share one listener, so that the process waits for them all. */
const stoppables = new Set<Stoppable>();

/** The stoppables that got a signal within the last `REPEAT_WINDOW_MS`. */
const justSignalled = new WeakSet<Stoppable>();

const listener = Object.assign((signal: NodeJS.Signals) => void onSignal(signal), { [OWN_LISTENER]: true });

/**
 * Calls `close` on SIGINT, SIGTERM and SIGHUP, and then ends the process unless the program has its own listener.
 *
 * @returns a function that cancels this, which `close` must call as its last step. Other listeners, such as that of
 *   signal-exit, end the process if they find themselves alone.
 */
export function closeOnSignals(stoppable: Stoppable): () => void {
  // This must be detected now, while the terminal and the parent process exist.
  isUnderNohup();
  // Run before the program's listeners, because those added with `once` are gone afterwards.
  if (stoppables.size === 0) for (const signal of SIGNALS) process.prependListener(signal, listener);
  stoppables.add(stoppable);
  return () => forget(stoppable);
}

function forget(stoppable: Stoppable): void {
  stoppables.delete(stoppable);
  if (stoppables.size === 0) for (const signal of SIGNALS) process.off(signal, listener);
}

async function onSignal(signal: NodeJS.Signals): Promise<void> {
  if (signal === "SIGHUP" && isUnderNohup()) return;
  const isHandledByProgram = hasProgramListener(signal);
  const isReload = signal === "SIGHUP" && isHandledByProgram;
  const closing = [...stoppables].filter(
    (stoppable) => !justSignalled.has(stoppable) && !(isReload && stoppable.leavesHangUpToProgram),
  );
  if (closing.length === 0) return;
  ignoreRepeats(closing);
  await Promise.allSettled(closing.map((stoppable) => stoppable.close()));
  if (isHandledByProgram) return;
  // Node prints warnings on the next tick, so those from `close` would otherwise be lost.
  await new Promise((resolve) => process.nextTick(resolve));
  endProcess(signal);
}

function ignoreRepeats(closing: readonly Stoppable[]): void {
  for (const stoppable of closing) justSignalled.add(stoppable);
  const endWindow = (): void => {
    for (const stoppable of closing) {
      justSignalled.delete(stoppable);
      if (stoppable.isInterruptible) forget(stoppable);
    }
  };
  // Timers run before signals. The immediate lets a repeat be delivered first, if it arrived while the thread was busy.
  setTimeout(() => setImmediate(endWindow), REPEAT_WINDOW_MS).unref();
}

function hasProgramListener(signal: NodeJS.Signals): boolean {
  const others = process.listeners(signal).filter((other) => !(OWN_LISTENER in other));
  return others.length > signalExitListeners();
}

/**
 * Counts the listeners of the widely used signal-exit package, versions 3 and 4. Like `onSignal`, they end the process
 * only if there is no other listener, so each would leave that to the other.
 */
function signalExitListeners(): number {
  const emitters: ({ count?: number } | undefined)[] = [
    Reflect.get(process, "__signal_exit_emitter__"),
    Reflect.get(globalThis, Symbol.for("signal-exit emitter")),
  ];
  return emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 0);
}

function endProcess(signal: NodeJS.Signals): void {
  // The kernel does not end process 1 of a container for a signal without a handler.
  if (process.pid === 1) process.exit(SIGNALLED + constants.signals[signal]);
  process.kill(process.pid, signal);
  // Run the event loop once more, so that the remaining listeners get the signal even if nothing else is pending.
  setImmediate(() => {});
}
