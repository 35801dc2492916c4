/**
 * For a bundle of the tests that computes. These end before V8's most thorough compiling pays, and have no processor to
 * spare for collecting garbage. Any such flag costs Node's start some 25 ms, as it voids the code that Node has
 * compiled in advance. The product's own programs run without them.
 */
export const BUNDLE_FLAGS: readonly string[] = [
  "--single-threaded",
  "--max-inlined-bytecode-size=150",
  "--max-inlined-bytecode-size-cumulative=300",
  "--no-flush-bytecode",
  "--min-semi-space-size=16",
  "--initial-old-space-size=512",
];

/**
 * What Node is told to run a TypeScript program of the tests, which is named by `new URL(…, import.meta.url)`:
 * nothing has to be compiled any more if the runner has bundled it (see `Bundles`).
 */
export function loaderFlags(program: URL): string[] {
  return program.pathname.endsWith(".ts") ? ["--import", "tsx"] : [...BUNDLE_FLAGS];
}
