import type { Command } from "commander";
import type { KvEntry } from "../../../kv/client/entries.ts";
import { KvConditionsError } from "../../../kv/client/errors.ts";
import { keyAfter } from "../../../kv/client/key-value-bytes.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { KvSpanOptions } from "../../../kv/client/transaction.ts";
import { KV_ITEM_MAX, KV_LEASE_MIN_MS, KV_OPS_MAX } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { keyNotFound, parseData, quoteData } from "../data-text.ts";
import { render } from "../output/output-format.ts";
import type { AnyTransaction } from "../txn/statements.ts";

export interface CpOptions {
  readonly prefix?: boolean;
  readonly ifAbsent?: boolean;
}

const TRIES = 10;

/** Also `mv`. */
export async function cp(
  context: CommandContext,
  sourceText: string,
  targetText: string,
  { prefix = false, ifAbsent = false }: CpOptions,
  command: Command,
): Promise<void> {
  const { hex, output } = context.options;
  const isMove = command.name() === "mv";
  const [source, target] = [parseData(sourceText, hex), parseData(targetText, hex)];
  if (source.length === 0) throw new CommandFailure(ExitCode.USAGE, "the source is empty");
  if (Buffer.compare(source, target) === 0)
    throw new CommandFailure(ExitCode.USAGE, "source and target are the same");
  const span = prefix ? { prefix: source } : { start: source, end: keyAfter(source) };
  const kv = context.connect();
  for (let tries = 1; ; tries++) {
    const { entries, revision: read } = await readAll(kv, span, isMove ? KV_OPS_MAX / 2 : KV_OPS_MAX - 1);
    if (entries.length === 0) throw keyNotFound([source], hex);
    const targets = entries.map(({ key }) => Buffer.concat([target, key.subarray(source.length)]));
    const txn: AnyTransaction = kv.txn();
    txn.if(span).isUnchangedSince(read);
    if (ifAbsent) for (const key of targets) txn.if(key).isMissing();
    if (isMove) for (const { key } of entries) txn.delete(key);
    const leases = await Promise.all(entries.map((entry) => leaseFor(kv, entry)));
    for (const [at, lease] of leases.entries())
      txn.put(targets[at]!, entries[at]!.value, lease === undefined ? {} : { lease });
    const done = await txn.commit().catch((error: unknown) => {
      if (!(error instanceof KvConditionsError)) throw error;
      const taken = targets[error.failed[0]! - 1];
      if (taken === undefined && tries < TRIES) return undefined;
      const why =
        taken === undefined ? "the source keeps changing" : `the key ${quoteData(taken, hex)} exists`;
      throw new CommandFailure(ExitCode.NO, `nothing written: ${why}`, "CONFLICT");
    });
    if (done === undefined) continue;
    if (entries.some(({ lease }) => lease !== undefined && lease.id === undefined))
      await context.note(
        "the target has a lease of its own, for the time that was left: renewing the source's does not prolong it",
      );
    context.io.stdout.reportWrite();
    const { revision } = done;
    const text = await render(output, {
      simple: () => (prefix ? `OK (${entries.length} ${entries.length === 1 ? "key" : "keys"})\n` : "OK\n"),
      json: () => ({ status: "OK", keys: entries.length, revision }),
      table: () => ({ titles: [">KEYS", ">REVISION"], rows: [[String(entries.length), String(revision)]] }),
    });
    return context.io.stdout.write(text);
  }
}

async function readAll(
  kv: KvClient,
  span: KvSpanOptions,
  most: number,
): Promise<{ entries: KvEntry[]; revision: number }> {
  const all = { entries: [] as KvEntry[], revision: 0 };
  for await (const { entries, revision } of kv.entries({ ...span, values: true })) {
    all.entries.push(...entries);
    all.revision = revision;
    if (all.entries.length > most || all.entries.reduce((sum, { size }) => sum + size, 0) > KV_ITEM_MAX)
      throw new CommandFailure(
        ExitCode.REFUSED,
        `one transaction takes ${most} keys and ${KV_ITEM_MAX} bytes: for more, use export --dir and import --prefix`,
      );
  }
  return all;
}

/** Only an administrator can name the lease of a key. */
async function leaseFor(kv: KvClient, { lease }: KvEntry): Promise<string | undefined> {
  if (lease === undefined || lease.id !== undefined) return lease?.id;
  const ttlMs = Math.max(KV_LEASE_MIN_MS, lease.leftMs);
  return (await kv.leases.grant(ttlMs, { keepAlive: false, endsWithKeys: true })).id;
}
