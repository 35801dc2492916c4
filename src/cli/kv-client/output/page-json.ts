/** The part of a long list that came in one answer. */
export interface Page<Item> {
  readonly items: readonly Item[];
  readonly more: boolean;
  readonly revision: number;
}

/**
 * One JSON object, written page by page, so that a store of any size can go through. Its `revision` is that
 * of the first page.
 * @param name  of the field with the list
 */
export async function* pageJson<Item>(
  name: string,
  pages: AsyncIterable<Page<Item>>,
  toJson: (item: Item) => Record<string, unknown>,
): AsyncGenerator<string> {
  let first: number | undefined;
  let separator = "";
  let hasMore = false;
  for await (const { items, more, revision } of pages) {
    if (first === undefined) yield `{"revision":${revision},"${name}":[`;
    first ??= revision;
    if (items.length > 0)
      yield `${separator}${items.map((item) => JSON.stringify(toJson(item))).join(",\n")}`;
    if (items.length > 0) separator = ",\n";
    hasMore = more;
  }
  yield `],"more":${hasMore}}\n`;
}
