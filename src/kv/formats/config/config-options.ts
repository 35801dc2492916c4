import type { SizeLimits } from "./limits.ts";

/** `expand` replaces a reference with the value of an earlier line, and `$$` with `$`. `text` keeps both as written. */
export type References = "expand" | "text";

export interface ConfigOptions {
  /** The position of the document to read, from 1. Without it, only one document may have content. */
  readonly document?: number | undefined;
  /** What `$NAME` and `$$` mean in a `.env` file. Without it, a file that has them is rejected. */
  readonly references?: References | undefined;
  /** The values of earlier layers, to which a `.env` file can refer. */
  readonly inherited?: ReadonlyMap<string, string> | undefined;
  /** Lower limits for JSON and YAML. */
  readonly limits?: SizeLimits | undefined;
  /** The lists and objects that the store has, by key. Each stays one value, and keeps its text unless its content changes. */
  readonly storedJson?: ReadonlyMap<string, string> | undefined;
}
