import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as assert from "uvu/assert";
import { KvTransaction } from "../../../../src/kv/client/keys/transaction.ts";
import type { KvClient } from "../../../../src/kv/index.ts";
import { type CommandResult, runKvClient } from "../../../support/run-kv-client.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import type { Site } from "../site.ts";

export type CommandTests = Readonly<Record<string, (site: Site) => Promise<void>>>;

export const EXPIRING = { ttlMs: 600_000 } as const;

/** Writes a temporary file, and returns its path. */
export function file(content: string | Buffer): string {
  const path = join(scratchDirectory(), "input");
  writeFileSync(path, content);
  return path;
}

/** Writes files into a temporary directory, and returns its path. */
export function directory(files: Readonly<Record<string, string>>): string {
  const root = scratchDirectory();
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), content);
  }
  return root;
}

/** Runs a command in this process. Its arguments are separated by spaces. */
export function run(site: Site, line: string): Promise<CommandResult> {
  return runKvClient(site.engine, ["--timeout=60s", ...line.split(" ")]);
}

export async function exitsWith(exitCode: number, site: Site, line: string): Promise<CommandResult> {
  const result = await run(site, line);
  assert.is(result.exitCode, exitCode, `${line}: ${result.stdout}${result.stderr}`);
  return result;
}

export async function output(site: Site, line: string): Promise<string> {
  return (await exitsWith(0, site, line)).stdout;
}

/** Returns `KEY=VALUE` for each key under the prefix, without the prefix. */
export async function contents(kv: KvClient, prefix: string): Promise<string[]> {
  const pairs = [];
  for await (const { key, value } of kv.scan({ prefix, withLocks: true }))
    pairs.push(`${key.toString("latin1").slice(prefix.length)}=${value.toString("latin1")}`);
  return pairs;
}

/** Writes the pairs in transactions that etcd accepts, and returns the last revision. */
export async function fill(
  kv: KvClient,
  prefix: string,
  pairs: Readonly<Record<string, string>>,
): Promise<number> {
  const entries = Object.entries(pairs);
  let revision = 0;
  while (entries.length > 0) {
    const txn = kv.txn();
    for (const [key, value] of entries.splice(0, 100)) txn.put(prefix + key, value);
    revision = (await txn.commit()).revision;
  }
  return revision;
}

export function numbered(count: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`n${at}`, String(at)]));
}

/**
 * Runs `work`, and calls `interfere` just before each of its transactions is sent. Transactions take turns, so that the
 * interleaving is exact. `interfere` must not commit a transaction itself.
 */
export async function beforeEachTransaction<Result>(
  interfere: (index: number) => Promise<unknown>,
  work: () => Promise<Result>,
): Promise<Result> {
  const { commit } = KvTransaction.prototype;
  let index = 0;
  let previous: Promise<unknown> = Promise.resolve();
  KvTransaction.prototype.commit = function () {
    const result = previous.then(() => interfere(index++)).then(() => commit.call(this));
    previous = result.catch(() => {});
    return result;
  };
  try {
    return await work();
  } finally {
    KvTransaction.prototype.commit = commit;
  }
}

export function beforeFirstTransaction<Result>(
  interfere: () => Promise<unknown>,
  work: () => Promise<Result>,
): Promise<Result> {
  return beforeEachTransaction(async (index) => index === 0 && interfere(), work);
}
