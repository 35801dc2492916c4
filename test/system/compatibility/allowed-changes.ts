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
    row: [
      "creates so many leases, locks or keys with a TTL that a server would run out of memory",
      "gets KV_NO_SPACE for new ones until some have ended",
      "Give the servers [more memory](../operations/capacity.md#expiring-keys-and-locks).",
    ],
  },
  "status-reports-refusals": {
    wrongResult: "`status` reported a healthy cluster while a server kept refusing work at a limit.",
    concerns: /status|monitoring/,
    row: [
      "runs `kv_client status --check`",
      "also gets exit code 1 while a server keeps refusing work at a [limit](limits.md#resources)",
      "Follow the advice in the message. The probes do not change.",
    ],
  },
  "go-shutdown-waits": {
    wrongResult: "Go's `Shutdown` cut off calls that it had admitted, and returned nil.",
    concerns: /shutdown|_test\.go$/,
    row: [
      "calls Go's `Shutdown` while a function of `Lead` or `WithLock` runs",
      "also waits for the calls that start before that function returns",
      "None. The context still limits the wait.",
    ],
  },
  "overdue-cache": {
    wrongResult: "A cache whose poll was overdue reported that it was current.",
    concerns: /cache/,
    row: [
      "asks whether a cache is current after its process was paused, or while its server is silent",
      "gets false while the cache's poll is overdue. Reads still succeed.",
      "None.",
    ],
  },
  "serve-rpc-stops": {
    wrongResult:
      "`serveRpc` cut off running calls when a stop signal arrived twice, and removed its own process's other registrations.",
    concerns: /serve-rpc/,
    row: [
      "runs `serveRpc`, and gets a second stop signal within half a second, or serves one program version with several calls of `serveRpc`",
      "lets running calls finish, and keeps its own registrations for other transports",
      "None. A later signal still ends the process at once.",
    ],
  },
  "other-authorities": {
    wrongResult: "`whoami` and `cert show` described the certificates of other CAs incorrectly.",
    concerns: /whoami|cert/,
  },
  "import-header": {
    wrongResult:
      "`import` took any object with a `header` for an empty export of etcd, and reported success.",
    concerns: /import/,
    row: [
      "imports a JSON object that has no list of keys, and a `header` that is not etcd's",
      "gets exit code 2 instead of `OK 0 written`",
      "Add `--format=json` to import the document.",
    ],
  },
};
