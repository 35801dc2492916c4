/** Merges options into their defaults. An option that is `undefined` counts as omitted. */
export function withDefaults<T extends object>(defaults: T, options: Partial<T> | undefined): T {
  const given = Object.entries(options ?? {}).filter(([, value]) => value !== undefined);
  return { ...defaults, ...Object.fromEntries(given) };
}
