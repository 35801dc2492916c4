import { writeFileSync } from "node:fs";

const NICE = -10;

/**
 * Gives the session of `pid` more CPU time than the sessions of other test files. Linux divides the time between sessions
 * first, whatever the priority of their processes. See "The autogroup feature" in sched(7).
 */
export function raisePriority(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(NICE));
  } catch {
    // Without root, or without autogroups, the test runs with normal priority.
  }
}
