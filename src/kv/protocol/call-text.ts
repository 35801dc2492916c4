/** Describes a call for the log. */

import type { CallContext } from "../../oncrpc/procedure.ts";
import { decodeXdr } from "../../xdr/codec.ts";
import type { Touched } from "./procedure-row.ts";
import type { KvName } from "./procedures.ts";
import { PROCEDURES } from "./procedures.ts";
import { spanText } from "./span-text.ts";

/** The most keys or key ranges that a log line shows for one call. */
const SPANS_SHOWN = 3;

/** Returns the keys that a call reads and writes. */
export function touchedBy(name: KvName, { argBytes }: Pick<CallContext, "argBytes">): Touched {
  const { call, touches } = PROCEDURES[name];
  return (touches as (args: unknown) => Touched)(decodeXdr<unknown>(call.args, argBytes));
}

export function calledText(name: KvName, { reads = [], writes = [] }: Touched): string {
  const spans = [...new Set([...reads, ...writes].map(spanText))];
  const others = spans.length > SPANS_SHOWN ? [`${spans.length - SPANS_SHOWN} more`] : [];
  return [name, [...spans.slice(0, SPANS_SHOWN), ...others].join(", ")].join(" ").trimEnd();
}
