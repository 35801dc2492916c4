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
  "queues-keep-their-order": {
    wrongResult:
      "One timeout reordered a client's queued calls, and each stuck update callback delayed the others by a timeout.",
    concerns: /overload|update/,
    row: [
      "queues more calls than a client can send, or has update callbacks that get stuck",
      "has its calls sent in order, unless the oldest cannot finish in time. After a callback has been stuck for the client's timeout, all waiting updates of its key run their callbacks again, each at most once. That timeout restarts while earlier callbacks of the key keep returning.",
      "None.",
    ],
  },
  "servers-keep-clients-and-descriptors": {
    wrongResult:
      "A Go server ended idle connections in an outage, and idle connections took all of a Python server's descriptors.",
    concerns: /rpc-servers/,
    row: [
      "runs an RPC server in Go or Python",
      "sends no keepalive probes in Go, and closes idle connections in Python when only 64 descriptors are left. In full buffers, both make [calls wait for room](rpc-servers.md), and then close clients that stall for five seconds.",
      "Raise `ulimit -n` if a Python server needs those connections.",
    ],
  },
  "yaml-booleans-stay-booleans": {
    wrongResult: "`False` in a YAML list was imported as a string, which applications take for true.",
    concerns: /import-formats|config-file/,
    row: [
      "imports a YAML list that contains `True`, `TRUE`, `False`, `FALSE` or a quoted boolean with the tag `!!bool`",
      "stores a JSON boolean instead of a string. Outside lists, the text stays as it is.",
      "To keep the string, write it in quotes, without a tag.",
    ],
  },
  "status-shows-own-memory": {
    wrongResult:
      "The table of `status` counted mapped files, which the system can drop, as a server's memory.",
    concerns: /status|monitoring/,
    row: [
      "reads the column MEMORY of `kv_client status`",
      "gets the server's [own memory](../operations/monitoring.md#memory), without mapped files. An older server's row has the earlier figure, and a note.",
      "For the earlier figure, read `memoryBytes` from `status -o json`.",
    ],
  },
  "same-bytes-are-compatible": {
    wrongResult:
      "`--compatible-with` reported a break between a struct and a union with the same bytes and meaning.",
    concerns: /rpcgen/,
    row: [
      "runs `rpcgen-ts --compatible-with`",
      "gets exit code 0 if a struct or an integer has become a union with the same bytes and meaning, or the reverse. A field's change to a type that does not fit is listed before its consequences.",
      "None.",
    ],
  },
  "nfs-follows-its-mounts": {
    wrongResult:
      "`nfsd-ts` wrote to a bare mount point and suggested a mount that hid its export, and `fstat` failed on an outdated file of the store.",
    concerns: /nfs|mount/,
    row: [
      "exports a volume that gets unmounted, runs `nfsd-ts` for a directory in `/mnt`, or mounts the store without `lookupcache=none`",
      "gets errors until the volume is back, or a command for `/media/nfs`. An outdated file of the store keeps a link count of 1, so a mount that caches lookups can open it until `actimeo` has passed.",
      "Mount the store with `lookupcache=none`, as `kv_client mount` does.",
    ],
  },
  "another-limit-waits": {
    wrongResult:
      "The limit of a busy lock could not be changed, because every request with another limit failed.",
    concerns: /lock-limit/,
    row: [
      "requests a lock that is in use with another limit, and is willing to wait",
      "joins the queue instead of getting `INVALID`. [No holder's limit is exceeded](locks.md#limits-above-1). The first such request prevents a downgrade to 1.1.0.",
      "To be refused, pass a wait of 0. On etcd, upgrade all gateways before you change a limit.",
    ],
  },
  "work-fits-memory": {
    wrongResult: "A server accepted requests and connections until it was killed for lack of memory.",
    concerns: /memory|connections|fairness|overload|limits/,
    row: [
      "sends more requests or opens more connections than a server's memory can hold",
      "waits, or has requests and connections refused, before the server runs out of memory",
      "Retry, or give the servers [more memory](../operations/capacity.md#memory).",
    ],
  },
};
