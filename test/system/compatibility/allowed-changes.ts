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
  "invalid UTF-8 in Go": {
    wrongResult: "With Go 1.27, the JSON codec loses the bytes that are not valid UTF-8.",
    concerns: /codec_test/,
    row: [
      "stores a string with invalid UTF-8 through the Go client's JSON codec, and is built with Go 1.27",
      "gets an error, as with earlier versions of Go, instead of storing a changed value",
      "Store the data as bytes, or call `strings.ToValidUTF8` first.",
    ],
  },
};
