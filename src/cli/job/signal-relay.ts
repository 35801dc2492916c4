/** Passes this process's signals on to a command, so that the command behaves as it would without a supervisor. */
import { isatty } from "node:tty";
import { isUnderNohup } from "../../base/nohup.ts";
import { isInForeground, type JobProcesses } from "../../base/os/job-processes.ts";

/** These signals ask a program to end. After SIGHUP a service usually reloads, and after SIGQUIT Java only prints its threads. */
const STOP_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM"];
const OTHER_SIGNALS: readonly NodeJS.Signals[] = [
  "SIGABRT",
  "SIGALRM",
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR1",
  "SIGUSR2",
  "SIGWINCH",
];
/** In a terminal, these keep their default actions, which the shell's job control needs. */
const JOB_CONTROL_SIGNALS: readonly NodeJS.Signals[] = ["SIGCONT", "SIGTSTP", "SIGTTIN", "SIGTTOU"];
/** A terminal sends these to all processes in its foreground. */
const TERMINAL_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT", "SIGWINCH"];

export class SignalRelay {
  /** The job whose command gets the signals. */
  job: JobProcesses | undefined;
  /** Whether a signal has asked this process to end. Ctrl-C in an interactive command does not. */
  isStopping = false;
  private readonly received = new Set<NodeJS.Signals>();
  private readonly signals: readonly NodeJS.Signals[];
  private readonly sharesTerminal: boolean;
  private readonly beforeStop: (() => Promise<void>) | undefined;

  /** @param beforeStop  called for each signal that asks the command to end, which waits until it has resolved */
  constructor(sharesTerminal: boolean, beforeStop: (() => Promise<void>) | undefined) {
    this.sharesTerminal = sharesTerminal;
    this.beforeStop = beforeStop;
    this.signals = [...STOP_SIGNALS, ...OTHER_SIGNALS, ...(sharesTerminal ? [] : JOB_CONTROL_SIGNALS)];
    for (const signal of this.signals) process.on(signal, this.onSignal);
  }

  /** Whether a command has exited because of a signal to this process. `cause` is the signal that killed it, if any. */
  hasEndedCommand(cause: NodeJS.Signals | null): boolean {
    return [...STOP_SIGNALS, "SIGQUIT" as const, cause].some(
      (signal) => signal !== null && this.received.has(signal),
    );
  }

  close(): void {
    for (const signal of this.signals) process.off(signal, this.onSignal);
  }

  private readonly onSignal = (signal: NodeJS.Signals): void => void this.pass(signal);

  private async pass(signal: NodeJS.Signals): Promise<void> {
    if (signal === "SIGHUP" && isUnderNohup()) return;
    this.received.add(signal);
    const isFromTerminal =
      this.sharesTerminal && TERMINAL_SIGNALS.includes(signal) && [0, 1, 2].some(isatty) && isInForeground();
    const isInteractive = isFromTerminal && isatty(0);
    if (STOP_SIGNALS.includes(signal) && !isInteractive) {
      this.isStopping = true;
      await this.beforeStop?.();
    }
    // The command has the terminal's signal already, and many programs skip their cleanup at a second one.
    if (!isFromTerminal) this.job?.signalCommand(signal);
  }
}
