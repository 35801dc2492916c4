import { closeSync, fstatSync, openSync, readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { IS_WINDOWS } from "./os/platform.ts";

const STANDARD_STREAMS = [0, 1, 2];
const STDOUT = 1;

let wasDetected: boolean | undefined;

/**
 * Whether this process was started by `nohup`, and so should ignore SIGHUP.
 *
 * Node resets ignored signals before any script runs, so this has to be inferred. Call it at start-up, while the
 * terminal and the parent process still exist. Later calls return the first result.
 */
export function isUnderNohup(): boolean {
  if (IS_WINDOWS) return false;
  // nohup redirects the standard streams away from the terminal, so it is ruled out if any of them is a terminal.
  wasDetected ??=
    !STANDARD_STREAMS.some(isatty) && (shellRanNohup() || parentIgnoresHangUp() || logsToFileFromTerminal());
  return wasDetected;
}

export function hasControllingTerminal(): boolean {
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

/** Detects nohup through the variable `_`, which bash, zsh and ksh set to the path of the program that they run. */
function shellRanNohup(): boolean {
  return process.env["_"]?.endsWith("/nohup") === true;
}

/** Detects `nohup ./script.sh` on Linux. SIGHUP is the lowest bit of the mask; see proc_pid_status(5). */
function parentIgnoresHangUp(): boolean {
  try {
    return /^SigIgn:.*[13579bdf]$/m.test(readFileSync(`/proc/${process.ppid}/status`, "latin1"));
  } catch {
    return false;
  }
}

/**
 * Detects `nohup` in shells that do not set `_`: the process has a terminal, but its output goes to a file. A
 * supervisor, which may send SIGHUP on purpose, has no terminal or reads from a pipe.
 */
function logsToFileFromTerminal(): boolean {
  const output = fstatSync(STDOUT);
  return !output.isFIFO() && !output.isSocket() && hasControllingTerminal();
}
