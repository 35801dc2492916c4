/**
 * The only changes of the baseline's behaviour that the next release may make. Each corrects a wrong result.
 *
 * Only lost data, a second lock holder or access without permission justifies a further entry.
 */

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

export const ALLOWED_CHANGES: Readonly<Record<string, AllowedChange>> = {
  "leases-fit-memory": {
    wrongResult: "New leases and locks were granted until a server ran out of memory and aborted.",
    concerns: /lease|memory/,
  },
  "status-reports-refusals": {
    wrongResult: "`status` reported a healthy cluster while a server kept refusing work at a limit.",
    concerns: /status|monitoring/,
  },
  "go-shutdown-waits": {
    wrongResult: "Go's `Shutdown` cut off calls that it had admitted, and returned nil.",
    concerns: /shutdown|_test\.go$/,
  },
  "overdue-cache": {
    wrongResult: "A cache whose poll was overdue reported that it was current.",
    concerns: /cache/,
  },
  "serve-rpc-stops": {
    wrongResult:
      "`serveRpc` cut off running calls when a stop signal arrived twice, and removed its own process's other registrations.",
    concerns: /serve-rpc/,
  },
  "other-authorities": {
    wrongResult: "`whoami` and `cert show` described the certificates of other CAs incorrectly.",
    concerns: /whoami|cert/,
  },
  "import-header": {
    wrongResult:
      "`import` took any object with a `header` for an empty export of etcd, and reported success.",
    concerns: /import/,
  },
};
