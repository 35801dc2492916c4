import { writeFileSync } from "node:fs";
import { setPriority } from "node:os";

const NICE = -10;

/**
 * Gives a new session's leader, and the processes that it starts, more CPU time than other test files. Linux may divide
 * the time between sessions first, whatever the priority of their processes. See "The autogroup feature" in sched(7).
 */
export function raisePriority(pid: number): void {
  try {
    setPriority(pid, NICE);
    writeFileSync(`/proc/${pid}/autogroup`, String(NICE));
  } catch {
    // Without root, or without autogroups, the test still runs.
  }
}
