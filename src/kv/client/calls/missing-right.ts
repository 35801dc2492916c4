import type { Procedure } from "../../../oncrpc/procedure.ts";
import { nameOf, PROCEDURES, type Touched } from "../../protocol/procedures.ts";
import { spanText } from "../../protocol/span-text.ts";

const SPANS_SHOWN = 3;

/** Describes the rights that a call needs, since the server's denial carries no text. */
export function missingRight<Args>({ proc }: Procedure<Args, unknown>, args: Args): string {
  const touches = PROCEDURES[nameOf(proc)!].touches as (args: unknown) => Touched;
  const { reads = [], writes = [], forWriters, cluster } = touches(args);
  const rights = [
    ...(reads.length > 0 ? [`read ${spansText(reads)}`] : []),
    ...(writes.length > 0 ? [`write ${spansText(writes)}`] : []),
    ...(forWriters === true ? ["write at least one key"] : []),
    ...(cluster === true ? ["administer the cluster"] : []),
  ];
  if (rights.length === 0) return "the server requires a client certificate";
  const lack = rights.length > 1 ? ", and you lack at least one of these" : "";
  return `this requires permission to ${rights.join(" and to ")}${lack}; kv_client whoami shows your permissions, and kv_client access grants them`;
}

function spansText(spans: NonNullable<Touched["reads"]>): string {
  const texts = [...new Set(spans.map(spanText))];
  const others = texts.length - SPANS_SHOWN;
  return [...texts.slice(0, SPANS_SHOWN), ...(others > 0 ? [`${others} more`] : [])].join(", ");
}
