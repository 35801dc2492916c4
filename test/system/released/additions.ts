/** Removes the fields that were added since the release. Additional array elements stay, and so count as a difference. */
export function withoutAdditions(today: unknown, released: unknown): unknown {
  if (!(today instanceof Object && released instanceof Object)) return today;
  if (Array.isArray(today)) return today.map((item, at) => withoutAdditions(item, Reflect.get(released, at)));
  return Object.fromEntries(
    Object.entries(released).map(([name, value]) => [
      name,
      withoutAdditions(Reflect.get(today, name), value),
    ]),
  );
}
