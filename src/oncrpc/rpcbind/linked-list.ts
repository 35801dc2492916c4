/* Converts between arrays and the XDR linked lists that rpcbind uses (RFC 1833). */

/** The elements of a linked list, first to last. */
export function listOf<Link, Element>(
  head: Link | null,
  elementOf: (link: Link) => Element,
  nextOf: (link: Link) => Link | null,
): Element[] {
  const elements: Element[] = [];
  for (let link = head; link !== null; link = nextOf(link)) elements.push(elementOf(link));
  return elements;
}

/** The linked list of `elements`; null when there are none. */
export function linked<Element, Link>(
  elements: readonly Element[],
  link: (element: Element, next: Link | null) => Link,
): Link | null {
  return elements.reduceRight<Link | null>((next, element) => link(element, next), null);
}
