import type { KvChangeStamp } from "../../../kv/client/keys/stamps.ts";
import { formatData } from "../data-text.ts";
import { timeText } from "./time-text.ts";

const UNKNOWN = "(unknown)";

/** Returns the time and the author of a change, as two columns. */
export function stampCells(stamp: KvChangeStamp): [time: string, author: string] {
  return [stamp.time === undefined ? UNKNOWN : timeText(stamp.time.getTime()), authorText(stamp)];
}

function authorText({ author, isExpiry }: KvChangeStamp): string {
  if (author === undefined) return isExpiry ? "(expiry)" : UNKNOWN;
  // Escape a leading parenthesis, so that a user's name cannot pass for one of the two labels.
  return formatData(Buffer.from(author), false).replace(/^\(/, "\\(");
}
