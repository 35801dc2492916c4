import type { Mutation } from "../../../support/mutation.ts";

const size = (file: string, name: string, real: string, small: number): Mutation => ({
  file: `src/kv/${file}`,
  find: `const ${name} = ${real};`,
  replace: `const ${name} = ${small};`,
});

/** Sizes that no client sees, made so small that what takes thousands of keys in a real server comes with a few. */
export const SCALED_DOWN: readonly Mutation[] = [
  size("native/state/lease-pages.ts", "PAGE_BYTES", "50_000", 120),
  size("native/state/rows.ts", "CHUNK_SHIFT", "10", 2),
  size("native/state/sorted-rows.ts", "BLOCK_ROWS", "512", 8),
  size("native/state/store-views.ts", "COUNTED_MIN", "100", 2),
  size("native/state/transactions.ts", "RANGE_STEPS", "12_000", 30),
  size("native/store/index/change-chains.ts", "CAPACITY_MAX", "1024", 2),
  size("native/store/removal/deletion-purger.ts", "SLICE_KEYS", "2_000", 20),
  size("native/store/removal/cleaning-plan.ts", "SLICE_BYTES", "1 << 20", 100),
  size("native/store/index/key-entries.ts", "LOOPED_BYTES", "96", 4),
  size("native/store/index/key-order.ts", "BLOCK_REFS", "512", 8),
  size("native/store/mvcc-store.ts", "CATCH_UP_RECORDS", "1000", 3),
  size("native/store/index/ref-table.ts", "SPLIT_SLOTS", "8192", 16),
  size("native/store/record-check.ts", "SLICE_RECORDS", "500", 100),
  size("native/policy.ts", "CHECKPOINT_DUE_MS", "10_000", 1_500),
  size("native/store/index/changed-keys.ts", "SLICE_KEYS", "1000", 2),
  size("native/policy.ts", "REMOVAL_STEP_RECORDS", "200", 4),
  size("native/policy.ts", "REMOVAL_LIST_RECORDS: number", "1 << 19", 150),
  size("native/policy.ts", "HASH_CHECK_MAX_MS", "10_000", 800),
  size("native/policy.ts", "SCRUB_REST_MS", "86_400_000", 15_000),
  {
    file: "src/kv/native/state/transactions.ts",
    find: "return crc32(argBytes);",
    replace: "return crc32(argBytes) & 1;",
  },
];
