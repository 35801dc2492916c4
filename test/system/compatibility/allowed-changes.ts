/**
 * The only changes of released behaviour that the next release may make. Each corrects a wrong result.
 *
 * Only lost data, a second lock holder or access without permission justifies a further entry.
 */

/** The release that the changes are made to. */
export const CHANGED_RELEASE = "0.5.0";

export interface AllowedChange {
  /** What the release does wrong. */
  readonly wrongResult: string;
  /**
   * The change's row in docs/reference/upgrade-notes.md. It is missing until the change
   * is made, and no difference can cite the change until then.
   */
  readonly row?: readonly [ifYourProgram: string, itNow: string, change: string];
}

export type ChangeName =
  | "udp-replay"
  | "nfs-replay"
  | "shutdown-keeps-locks"
  | "jobs-continue"
  | "undo-by-time"
  | "until-covers-period"
  | "unknown-time-zone"
  | "log-reports-unknown"
  | "plain-export-marks-locks"
  | "backup-jobs"
  | "small-volumes"
  | "windows-jobs";

export const ALLOWED_CHANGES: Readonly<Record<ChangeName, AllowedChange>> = {
  "udp-replay": {
    wrongResult: "A UDP call from a privileged port could get an earlier client's reply, and never run.",
    row: [
      "serves UDP, and relies on a retransmission from a port below 1024 to get the cached reply of a finished call",
      "runs that call again",
      "Pass `duplicateCache: { privilegedPorts: true }`, unless libtirpc programs call it as root.",
    ],
  },
  "nfs-replay": {
    wrongResult: "An NFS client could get another client's reply, so its change was lost.",
    row: [
      "sends the same NFS call on two open connections, or repeats it after two minutes",
      "runs that call twice",
      "None for Linux and libnfs. Another client must close its old connection before it resends a call.",
    ],
  },
  "shutdown-keeps-locks": {
    wrongResult:
      "A shutdown freed locks and leases while a callback relied on them, which admitted a second holder.",
    row: [
      "shuts a client down while code runs under one of its locks, or as its leader",
      "keeps all its locks and granted leases until that code ends, even after the shutdown's timeout",
      "Return from the callback when it is signalled. Call `close()` to let them expire instead.",
    ],
  },
  "jobs-continue": {
    wrongResult:
      "A short denial, a certificate error or a callback's exception ended a cache, registration or candidacy for good.",
    row: [
      "relies on a denial, a certificate error or an exception in a callback to end a running cache, registration or candidacy",
      "keeps that job, which retries and reports an outage. A cache's reads throw while it is denied.",
      "Close the job from the outage callback if it should end.",
    ],
  },
  "undo-by-time": {
    wrongResult: "An undo by time could reverse another change, and report success.",
  },
  "until-covers-period": {
    wrongResult: "`--until` left out the changes of the day, minute or second that was typed.",
  },
  "unknown-time-zone": {
    wrongResult: "A local time was read in the wrong zone if Node.js did not understand `TZ`.",
  },
  "log-reports-unknown": {
    wrongResult: "`log` gave 0 for an unknown revision, and the history's age stopped at the last write.",
  },
  "plain-export-marks-locks": {
    wrongResult: "Importing a plain export turned held locks into permanent keys, which blocked those locks.",
    row: [
      "compares the lines of `export --plain` for lock keys",
      "finds the added field `lease`, which makes `import` skip them",
      "Export with `--without-locks`.",
    ],
  },
  "backup-jobs": {
    wrongResult: "One backup job could delete the backups of another, and hide its metric.",
  },
  "small-volumes": {
    wrongResult: "An empty store on a small volume refused every put.",
  },
  "windows-jobs": {
    wrongResult: "On Windows, a job kept running after its lock was lost.",
    row: [
      "runs a job under `kv_client lock` or `elect` on Windows",
      "kills the job when the lock is lost, and exits with 2 if the package `koffi` is missing",
      "Install `koffi` next to `sundial-kv`.",
    ],
  },
};
