/** The part of a long list that arrived in one response. */
export interface Page<Item> {
  readonly items: readonly Item[];
  readonly more: boolean;
  /** The revision that the list refers to, or null if this page does not determine it. */
  readonly revision: number | null;
  /** For a list of changes, whether older changes may be missing. */
  readonly isCutOff?: boolean;
}

/**
 * Streams a list as one JSON object, page by page, so that memory does not limit its size. The object's `revision`
 * comes from the first page that has one. Pages before it must be empty.
 * @param name  the name of the field that holds the list
 */
export async function* pageJson<Item>(
  name: string,
  pages: AsyncIterable<Page<Item>>,
  toJson: (item: Item) => Record<string, unknown>,
): AsyncGenerator<string> {
  const opening = (revision: number | null): string => `{"revision":${revision},"${name}":[`;
  let isOpen = false;
  let separator = "";
  let last: Page<Item> | undefined;
  for await (const page of pages) {
    const { items, revision } = page;
    last = page;
    if (!isOpen && revision === null) continue;
    if (!isOpen) yield opening(revision);
    isOpen = true;
    if (items.length > 0)
      yield `${separator}${items.map((item) => JSON.stringify(toJson(item))).join(",\n")}`;
    if (items.length > 0) separator = ",\n";
  }
  const cutOff = last?.isCutOff === undefined ? "" : `,"cutOff":${last.isCutOff}`;
  yield `${isOpen ? "" : opening(null)}],"more":${last?.more ?? false}${cutOff}}\n`;
}
