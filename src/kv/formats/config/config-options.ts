/** `expand` replaces a reference with the value of an earlier line, and `$$` with `$`. `text` keeps both as written. */
export type References = "expand" | "text";

export interface ConfigOptions {
  /** The position of the document to read, from 1. Without it, only one document may have content. */
  readonly document?: number | undefined;
  /** What `$NAME` and `$$` mean in a `.env` file. Without it, a file that has them is rejected. */
  readonly references?: References | undefined;
  /** The values of earlier layers, to which a `.env` file can refer. */
  readonly inherited?: ReadonlyMap<string, string> | undefined;
}
