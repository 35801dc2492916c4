/** What a store holds before the load. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { KvClient } from "../../src/kv/index.ts";
import { fillKeys, TRANSACTIONS_IN_FLIGHT } from "../../test/faults/memory/fill.ts";
import { Ledger } from "../../test/faults/memory/ledger.ts";
import { runPool } from "../../test/faults/memory/pool.ts";
import { Dice } from "../../test/faults/simulation/dice.ts";
import { MIB, type StoreSituation } from "./situation.ts";

/** Long keys fill the memory quickly. */
const KEY_BYTES = 3_900;
/** The client programs read so many keys of each size. */
const READ_KEYS = 16;
const AGED_KEYS = 2_000;
const AGED_VALUE = Buffer.alloc(MIB / 256);
const IMPORTED_KEYS = 10_000;

/** Returns the store's last revision. */
export async function fillStore(
  kv: KvClient,
  situation: StoreSituation,
  readSizes: readonly number[],
): Promise<number> {
  const { seed, history, keysMib } = situation;
  for (const bytes of readSizes)
    await runPool({ count: READ_KEYS, concurrency: 2 }, (at) =>
      kv.put(`size/${bytes}/${at}`, Buffer.alloc(bytes)),
    );
  await fillKeys(kv, new Ledger(), keysMib, KEY_BYTES);
  if (history !== undefined) {
    await kv.changeSettings({ historyBytes: history.limitMib * MIB });
    const dice = new Dice(seed, "history");
    await runPool({ count: history.writtenMib, concurrency: TRANSACTIONS_IN_FLIGHT }, () =>
      replaceOneMib(kv, dice),
    );
  }
  return (await kv.put("prepared", "")).revision;
}

function replaceOneMib(kv: KvClient, dice: Dice): Promise<unknown> {
  const keys = new Set<number>();
  while (keys.size * AGED_VALUE.length < MIB) keys.add(dice.between(1, AGED_KEYS));
  const transaction = kv.txn();
  for (const key of keys) transaction.put(`aged/${key}`, AGED_VALUE);
  return transaction.commit();
}

/** Returns the file's path. */
export function writeImportFile(directory: string): string {
  const path = join(directory, "import.jsonl");
  const line = (at: number): string =>
    `${JSON.stringify({ key: `imported/${at}`, value: "v".repeat(500) })}\n`;
  writeFileSync(path, Array.from({ length: IMPORTED_KEYS }, (_, at) => line(at)).join(""));
  return path;
}
