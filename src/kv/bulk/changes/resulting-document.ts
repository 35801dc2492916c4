import { type DocumentMap, type DocumentPair, documentOf } from "../../document/document.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { startsWith } from "../base/key-prefix.ts";
import { type Write, writesOf } from "../base/steps.ts";
import { pagesOfRanges } from "../reading/included-ranges.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import type { Plan } from "../writing/plan.ts";

/** Stops a change by rejecting. `read` returns the document that the change would leave, or throws `DocumentError`. */
export type Judge = (read: () => Promise<DocumentMap>) => Promise<void>;

/** @param ranges  the parts of the prefix that the user may read */
export async function resultingDocument(
  reader: StoreReader,
  plan: Plan,
  prefix: Buffer,
  ranges: readonly KeySpan[],
): Promise<DocumentMap> {
  const pairs = new Map<string, DocumentPair>();
  const apply = (writes: readonly Write[]): void => {
    for (const { key, value } of writes)
      if (value === undefined) pairs.delete(key.toString("latin1"));
      else if (startsWith(key, prefix)) pairs.set(key.toString("latin1"), { key, value });
  };
  const { revision } = plan;
  // Revision 0 is the empty store. In a request, it would mean the latest revision.
  if (revision > 0)
    for await (const { entries } of pagesOfRanges(reader, ranges, {
      revision,
      values: true,
      withoutLocks: true,
    }))
      apply(entries);
  for await (const steps of plan.pages()) apply(steps.flatMap(writesOf));
  apply(plan.writesOfMarks(plan.marks.loose));
  return documentOf(
    prefix,
    [...pairs.keys()].sort().map((key) => pairs.get(key)!),
  );
}
