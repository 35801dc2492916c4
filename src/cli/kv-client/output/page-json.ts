/** The part of a long list that arrived in one response. */
export interface Page<Item> {
  readonly items: readonly Item[];
  readonly more: boolean;
  readonly revision: number;
}

/**
 * Streams a list as one JSON object, page by page, so that memory does not limit its size. The object's `revision`
 * comes from the first page.
 * @param name  the name of the field that holds the list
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
