/**
 * Copies options like a spread, and adds the named options if they are inherited, as the getters and methods of a class
 * are. A spread alone would drop them, which must not happen to a security option.
 */
export function withInherited<T extends object>(options: T, names: readonly (keyof T)[]): T {
  const copy = { ...options };
  for (const name of names) {
    if (name in copy || !(name in options)) continue;
    const value = options[name];
    copy[name] = typeof value === "function" ? value.bind(options) : value;
  }
  return copy;
}
