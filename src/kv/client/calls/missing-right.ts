import type { Procedure } from "../../../oncrpc/procedure.ts";
import { KV_TXN, type KvTxnArgs } from "../../gen/kv.ts";
import type { Touched } from "../../protocol/procedure-row.ts";
import { nameOf, PROCEDURES } from "../../protocol/procedures.ts";
import { spanText } from "../../protocol/span-text.ts";
import { leasesAttachedBy } from "../../protocol/transaction.ts";

const SPANS_SHOWN = 3;
const FOREIGN_LEASE = "; a lease that somebody else has granted also requires permission to write its keys";

export interface MissingRight {
  readonly text: string;
  readonly needed: Touched;
}

/** Describes the rights that a call needs, since the server's denial carries no text. */
export function missingRight<Args>({ proc }: Procedure<Args, unknown>, args: Args): MissingRight {
  const touches = PROCEDURES[nameOf(proc)!].touches as (args: unknown) => Touched;
  const needed = touches(args);
  const attachesLease = proc === KV_TXN.proc && leasesAttachedBy(args as KvTxnArgs).length > 0;
  return { text: textOf(needed, attachesLease), needed };
}

function textOf({ reads = [], writes = [], forWriters, cluster }: Touched, attachesLease: boolean): string {
  const rights = [
    ...(reads.length > 0 ? [`read ${spansText(reads)}`] : []),
    ...(writes.length > 0 ? [`write ${spansText(writes)}`] : []),
    ...(forWriters === true ? ["write at least one key"] : []),
    ...(cluster === true ? ["administer the cluster"] : []),
  ];
  if (rights.length === 0) return "the server requires a client certificate";
  const lack = rights.length > 1 ? ", and you lack at least one of these" : "";
  const usesLease = forWriters === true || attachesLease;
  return `this requires permission to ${rights.join(" and to ")}${lack}; kv_client whoami shows your permissions, and kv_client access grants them${usesLease ? FOREIGN_LEASE : ""}`;
}

export function spansText(spans: NonNullable<Touched["reads"]>): string {
  const texts = [...new Set(spans.map(spanText))];
  const others = texts.length - SPANS_SHOWN;
  return [...texts.slice(0, SPANS_SHOWN), ...(others > 0 ? [`${others} more`] : [])].join(", ");
}
