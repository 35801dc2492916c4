/** Moves one coin between two accounts twice a second: `node examples/jobs/transfer.ts FROM TO`. */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { json, KvUnavailableError, KvUncertainError } from "sundial-kv";
import { kv, stopping } from "./client.ts";

const OPENING_BALANCE = 10_000;
const [from = "ann", to = "bob"] = process.argv.slice(2);
const bank = kv.namespace("bank/", { codec: json<number>() });

/** The receipt makes it safe to repeat a transfer whose outcome is unknown. */
function transfer(id: string, amount: number): Promise<void> {
  return bank.update(async (tx) => {
    if (await tx.get(`receipts/${id}`)) return;
    const source = (await tx.get(from))?.value ?? OPENING_BALANCE;
    if (source < amount) throw new Error(`${from} has insufficient funds`);
    tx.put(from, source - amount);
    const target = (await tx.get(to))?.value ?? OPENING_BALANCE;
    tx.put(to, target + amount);
    tx.put(`receipts/${id}`, amount);
  });
}

let id = randomUUID();
while (!stopping.aborted) {
  try {
    await transfer(id, 1);
    console.log(`paid ${id}`);
    id = randomUUID();
  } catch (error) {
    if (!(error instanceof KvUnavailableError || error instanceof KvUncertainError)) throw error;
    console.error(`retrying ${id}: ${error.code}`);
  }
  await sleep(500);
}
