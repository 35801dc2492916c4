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
};
