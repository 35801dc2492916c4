/** Helpers for C++-style namespaces, which some XDR compilers support as an extension to the RFCs. */

/** The maximum nesting of namespaces. */
export const NAMESPACES_MAX = 16;

/** Returns the qualified form of `name`, such as `a::b::name`. */
export function inNamespace(namespace: string, name: string): string {
  return namespace === "" ? name : `${namespace}::${name}`;
}

/** A namespace and those around it, from the inside out; the last is the global one. */
export function outwardsFrom(namespace: string): string[] {
  const found: string[] = [];
  let next = namespace;
  for (; next !== ""; next = next.slice(0, Math.max(0, next.lastIndexOf("::")))) found.push(next);
  return [...found, ""];
}
