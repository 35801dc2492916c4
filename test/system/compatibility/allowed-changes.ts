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
  "newer runtimes": {
    wrongResult: "None. The supported versions of Node.js and Python have changed (ADR 23).",
    concerns: /engines/,
    row: [
      "runs on a Node.js before 26, or a Python before 3.15",
      "gets a warning or an error when it installs the package",
      "Upgrade the runtime first. For the Node.js in the archive, install `libatomic1`.",
    ],
  },
};
