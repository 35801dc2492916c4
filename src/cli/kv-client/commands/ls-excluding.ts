import { Exclusions } from "../../../kv/bulk/reading/exclusions.ts";
import type { KvListOptions } from "../../../kv/client/arguments/call-options.ts";
import { boundsOf } from "../../../kv/client/arguments/read-arguments.ts";
import { separatorOf } from "../../../kv/client/keys/lists.ts";
import type { KvKeyEntry } from "../../../kv/client/keys/results.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { levelOf } from "../../../kv/protocol/model/list-query.ts";
import type { Page } from "../output/page-json.ts";

export type Lister<Item> = (request: KvListOptions) => AsyncGenerator<Page<Item>>;

/** Wraps a listing so that it omits the keys and levels that match `--exclude`, and needs no permission for them. */
export function excluding<Item extends KvKeyEntry>(
  kv: KvClient,
  patterns: readonly string[],
  list: Lister<Item>,
): Lister<Item> {
  const exclusions = new Exclusions(patterns);
  const isIncluded = ({ key, isLevel }: Item): boolean =>
    !(isLevel ? exclusions.hasAll(key) : exclusions.has(key));
  return async function* ({ prefix, limit = Number.POSITIVE_INFINITY, ...request }) {
    const ranges = await exclusions.rangesToRead(kv, { prefix });
    if (request.reverse) ranges.reverse();
    const grouping = {
      start: boundsOf({ prefix }).start,
      separator: request.separator === undefined ? undefined : separatorOf(request.separator),
    };
    let { revision } = request;
    let previous: Buffer | undefined;
    let left = limit;
    for (const range of ranges)
      for await (const page of list({ ...request, ...range, revision })) {
        revision ??= page.revision ?? undefined;
        const found: Item[] = [];
        for (const item of page.items.filter(isIncluded)) {
          // If an excluded range divides a level, the server lists the contents of its second part. Group them again.
          const length = levelOf(item.key, grouping);
          const grouped = length === 0 ? item : { ...item, key: item.key.subarray(0, length), isLevel: true };
          if (!previous?.equals(grouped.key)) found.push(grouped);
          previous = grouped.key;
        }
        const more = page.more || found.length > left || range !== ranges.at(-1);
        yield { ...page, items: found.slice(0, left), more };
        left -= found.length;
        if (left <= 0) return;
      }
  };
}
