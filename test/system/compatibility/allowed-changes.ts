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
  /** The test files and task steps that may cite this change. */
  readonly concerns: RegExp;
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
    concerns: /udp|toolkit\.mjs/,
    row: [
      "serves UDP, and relies on a retransmission from a port below 1024 to get the cached reply of a finished call",
      "runs that call again",
      "Pass `duplicateCache: { privilegedPorts: true }`, unless libtirpc programs call it as root.",
    ],
  },
  "nfs-replay": {
    wrongResult: "An NFS client could get another client's reply, so its change was lost.",
    concerns: /nfs\/connections/,
    row: [
      "sends the same NFS call on two connections that are in use at once, or repeats it after two minutes",
      "runs that call twice",
      "None for Linux and libnfs. Another client should close its old connection before it resends a call.",
    ],
  },
  "shutdown-keeps-locks": {
    wrongResult:
      "A shutdown freed locks and leases while a callback relied on them, which admitted a second holder.",
    concerns: /shutdown|test_blocking|client\.mjs/,
    row: [
      "shuts a client down while code runs under one of its locks, or as its leader",
      "keeps all its locks and granted leases until that code ends, even after the shutdown's timeout",
      "Return from the callback when it is signalled. Call `close()` to let them expire instead.",
    ],
  },
  "jobs-continue": {
    wrongResult:
      "A short denial, a certificate error or a callback's exception ended a cache, registration or candidacy for good.",
    concerns: /recipes\/|test_jobs/,
    row: [
      "relies on a denial, a certificate error or an exception in a callback to end a running cache, registration or candidacy",
      "keeps that job, which retries and reports an outage. A cache's reads throw while it is denied. A leader whose callback is denied logs a warning, and campaigns again.",
      "To end the job, close it in the outage callback, or catch the denial in the leader's callback and return.",
    ],
  },
  "undo-by-time": {
    wrongResult: "An undo by time could reverse another change, and report success.",
    concerns: /undo|times|history/,
    row: [
      "passes a time to `rollback --undo` or `/v1/undo`",
      "undoes a change only if exactly one revision changed the selected keys in that day, minute, second or millisecond. Otherwise it fails, and lists candidates. A duration or `now` causes exit code 2.",
      "Pass the revision. `log --until TIME --limit 1` finds the last change up to a time.",
    ],
  },
  "until-covers-period": {
    wrongResult: "`--until` left out the changes of the day, minute or second that was typed.",
    concerns: /until|times|time-text/,
    row: [
      "passes a date, or a time without milliseconds, to `log --until` or to `until` of `/v1/log`",
      "also gets the changes within that day, minute or second",
      "To end at the start of the period, write the time with milliseconds.",
    ],
  },
  "unknown-time-zone": {
    wrongResult: "A local time was read in the wrong zone if Node.js did not understand `TZ`.",
    concerns: /times|time-text/,
    row: [
      "passes a local time to `kv_client` while Node.js does not understand `TZ`, as with a POSIX rule for daylight saving time",
      "gets exit code 2",
      "Add an offset to the time, or set `TZ` to a name such as `Europe/Berlin`.",
    ],
  },
  "log-reports-unknown": {
    wrongResult: "`log` gave 0 for an unknown revision, and the history's age stopped at the last write.",
    concerns: /\blog\b|settings/,
    row: [
      "reads `revision` from `log -o json`, or the used `history-age` from `settings`",
      "gets the newest listed revision, or null in place of 0 if it is unknown. The age is measured to the present.",
      "Handle null.",
    ],
  },
  "plain-export-marks-locks": {
    wrongResult: "Importing a plain export turned held locks into permanent keys, which blocked those locks.",
    concerns: /--plain|locks\.jsonl|free in the copy|export/,
    row: [
      "exports lock keys with `export --plain`",
      "finds the added field `lease` in their lines. `import` skips them, and exits with 1 if the file has no other keys.",
      "Do not import lock keys.",
    ],
  },
  "backup-jobs": {
    wrongResult: "One backup job could delete the backups of another, and hide its metric.",
    concerns: /backup/,
    row: [
      "runs `snapshot backup` without `--keep` or with `--without-history`, or reads its metrics file",
      "keeps more files: a run without `--keep` never reduces their number, and a backup without history displaces none with history. A `--keep` above 7 is recorded in a hidden file. The metric has the label `directory`.",
      "Pass `--keep`, and give each job its own directory. Allow for the label if you parse the file.",
    ],
  },
  "small-volumes": {
    wrongResult: "An empty store on a small volume refused every put.",
    concerns: /localhost:90[23]0|disk-full/,
    row: [
      "relies on the disk reserve or the alarm `disk_low` on a volume below 500 MiB",
      "gets them later: the default reserve is at most 60% of the volume, and `disk_low` needs less than a quarter to be free",
      "Pass `--disk-reserve-mib` for a fixed reserve, and alert on `sundial_disk_free_bytes` for a fixed threshold.",
    ],
  },
  "windows-jobs": {
    wrongResult: "On Windows, a job kept running after its lock was lost.",
    concerns: /windows/,
    row: [
      "runs a job under `kv_client lock` or `elect` on Windows",
      "kills the job when the lock is lost, and exits with 2 if the package `koffi` is missing",
      "Install `koffi` next to `sundial-kv`.",
    ],
  },
};
