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
  "limit-of-the-kernel": {
    wrongResult:
      "A server ignored a parent's memory limit and any later change, and took a reservation for its limit.",
    concerns: /memory/,
    row: [
      "runs a server under the memory limit of a parent cgroup, or with a memory reservation",
      "gets [the limit that the kernel enforces](servers.md#minimum-memory), also after a change. In cgroup v2, slow clients are disconnected before their socket buffers exceed it.",
      "None.",
    ],
  },
  "full-memory-compacts": {
    wrongResult: "A store without keys could refuse all puts until an operator compacted it.",
    concerns: /memory/,
    row: [
      "fills the memory of any voter with history",
      "has its oldest history compacted, as at the leader's limit on keys",
      "To keep all history, set `history-size=none`.",
    ],
  },
  "large-messages-wait": {
    wrongResult: "RPC servers were killed by large calls, or closed peers that were still reading.",
    concerns: /oncrpc|memory|server-specification|unread|upload/,
    row: [
      "runs an RPC server or a store with more large calls or replies than fit its buffers",
      "has them [wait for room](rpc-servers.md#memory). A peer that makes no progress for 15 seconds is closed if others need its room.",
      "If many clients read large replies slowly, give the server more memory, and raise the limit on its buffers.",
    ],
  },
  "renumbered-names": {
    wrongResult:
      "`--compatible-with` accepted a name that had moved to another definition with a new number.",
    concerns: /compatib/,
    row: [
      "runs `rpcgen-ts --compatible-with`",
      "gets exit code 1 if a name has a new number in another kind of definition",
      "Restore the number.",
    ],
  },
  "unreadable-store": {
    wrongResult: "A read error of the disk killed the server with SIGBUS, and without a message.",
    concerns: /damage|disk/,
    row: [
      "supervises a server whose disk fails a read",
      "usually sees exit code 7 and the error, instead of SIGBUS",
      "None.",
    ],
  },
  "ended-leases-stay-ended": {
    wrongResult: "A late copy of a grant revived a lease that had ended.",
    concerns: /lease/,
    row: [
      "grants a lease while a server hangs",
      "gets a lease with a new id from the retry, so that the late request cannot revive it. An unused lease may exist until its TTL ends.",
      "With generated stubs, retry a grant that returns KV_UNCERTAIN with a new id.",
    ],
  },
  "misread-input": {
    wrongResult: "`import --delete-others` deleted keys that were in its input.",
    concerns: /import/,
    row: [
      "runs `import --delete-others` with `--prefix` on a file that was imported with `--add-prefix`, or on YAML in which a `//` comment becomes part of a key",
      "writes nothing and exits with 2, if it would delete a key because of that",
      "Follow the message.",
    ],
  },
  "npm-start": {
    wrongResult: "`npm start` ran an outdated build, and linked to the server that it suggested to kill.",
    concerns: /npm-start|readme/,
    row: [
      "runs `npm start` in a clone",
      "has an outdated build replaced first, and is told to crash server 3 instead of server 1",
      "None.",
    ],
  },
};
