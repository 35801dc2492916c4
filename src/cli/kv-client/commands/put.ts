/**
 * This folder implements the commands that `../definitions/` declares. Each file is loaded only when its command runs.
 * Start reading at `put` below, which is a typical handler.
 */

import type { Command } from "commander";
import type { KvPutOptions } from "../../../kv/client/arguments/call-options.ts";
import { KvError } from "../../../kv/client/errors.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { DocumentValue } from "../../../kv/document/document.ts";
import { KV_VALUE_MAX, type KvPutOk, type KvReplicasOk } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { REPLICAS_DISTANCE_MAX_MS, REPLICAS_TIMEOUT_MS } from "../../policy.ts";
import { commandAfterDashes } from "../arguments/dashes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, parseData } from "../data-text.ts";
import { render } from "../output/output-format.ts";
import { resolveCondition } from "../time/key-version.ts";
import type { RevisionOrTime } from "../time/time-text.ts";
import { withCondition } from "../write-condition.ts";

export interface PutOptions {
  readonly ifRevision?: RevisionOrTime;
  readonly type?: DocumentValue["kind"];
  readonly ifAbsent?: boolean;
  readonly ifExists?: boolean;
  /** The id of a lease. */
  readonly lease?: string;
  /** The key expires after this many milliseconds. */
  readonly ttl?: number;
  readonly keepTtl?: boolean;
  /** A shell command that must succeed for the key to exist. */
  readonly check?: string;
  readonly checkInterval?: number;
  /** How long to wait until all servers have the write, in milliseconds, or false to skip counting replicas. */
  readonly wait: number | false;
}

const CANNOT_CREATE = "the lease has expired, and --if-exists prevents creating the key again";

export async function put(
  context: CommandContext,
  keyText: string,
  valueText: string,
  words: readonly string[],
  options: PutOptions,
  command: Command,
): Promise<void> {
  const toRun = commandAfterDashes(command, words);
  const { io } = context;
  const { hex } = context.options;
  requireJobOptions(options, toRun);
  const key = Buffer.from(parseData(keyText, hex));
  const value = valueText === "-" ? await readValue(io.stdin(), hex) : parseData(valueText, hex);
  const ifRevision = options.ifAbsent === true ? 0 : await resolveCondition(context, key, options.ifRevision);
  const kv = context.connect();
  const { lease, ttl: ttlMs, keepTtl: keepLease, ifExists = false } = options;
  const putWith = (client: KvClient, bound: KvPutOptions): Promise<KvPutOk> =>
    withCondition(key, hex, ifRevision, (condition) =>
      client.put(key, value, { ...condition, ...bound, ...(ifExists && { ifExists }) }),
    );
  if (toRun.length > 0) {
    const { runRegistered } = await import("./put-while.ts");
    const putFirst = (client: KvClient, own: string): Promise<KvPutOk> => putWith(client, { lease: own });
    const putAgain = async (client: KvClient, own: string): Promise<KvPutOk> => {
      if (ifExists) throw new CommandFailure(ExitCode.NO, CANNOT_CREATE);
      return ifRevision === undefined
        ? client.put(key, value, { lease: own, ifRevision: 0 })
        : putFirst(client, own);
    };
    const { check: line, checkInterval: intervalMs } = options;
    const check = line === undefined ? undefined : { line, intervalMs, timeoutMs: ttlMs! };
    return runRegistered(context, kv, { key, ttlMs: ttlMs!, put: putFirst, putAgain }, toRun, check);
  }
  const startMs = performance.now();
  const binding = {
    ...(lease !== undefined && { lease }),
    ...(ttlMs !== undefined && { ttlMs }),
    ...(keepLease && { keepLease }),
  };
  const putTyped = async (type: DocumentValue["kind"]): Promise<KvPutOk> =>
    (await import("../typed-put.ts")).putTyped(kv, key, Buffer.from(value), type, {
      ...binding,
      ifRevision,
      ifExists,
    });
  const ok = await (options.type === undefined ? putWith(kv, binding) : putTyped(options.type));
  // Add the write's duration to the timeout for counting its replicas, because both requests use the same network.
  const timeoutMs =
    REPLICAS_TIMEOUT_MS + Math.min(Math.round(performance.now() - startMs), REPLICAS_DISTANCE_MAX_MS);
  const replicas = options.wait === false ? NOT_ASKED : await countReplicas(kv, ok, options.wait, timeoutMs);
  await printResult(context, key, ok, replicas);
}

async function printResult(
  context: CommandContext,
  key: Buffer,
  ok: KvPutOk,
  replicas: Replication,
): Promise<void> {
  const { hex, output } = context.options;
  if (replicas.problem !== undefined) {
    await context.note(`the write succeeded, but its replicas could not be counted: ${replicas.problem}`);
  }
  context.io.stdout.reportWrite();
  const text = await render(output, {
    simple: () => `OK${replicas.note}\n`,
    json: () => ({ status: "OK", ...ok, ...replicas.count }),
    table: () => ({
      titles: ["KEY", ">REVISION", ">PREVIOUS", ">VERSION", "REPLICAS"],
      rows: [
        [
          formatData(key, hex),
          String(ok.revision),
          numberCell(ok.prevRevision),
          numberCell(ok.keyVersion),
          replicasCell(replicas.count),
        ],
      ],
    }),
  });
  await context.io.stdout.write(text);
}

function requireJobOptions({ ttl, check, checkInterval }: PutOptions, toRun: readonly string[]): void {
  const refuse = (problem: string): never => {
    throw new CommandFailure(ExitCode.USAGE, problem);
  };
  if (toRun.length > 0 && ttl === undefined)
    refuse("put with a command needs --ttl, which sets how long the key remains if kv_client is killed");
  if (check !== undefined && toRun.length === 0) refuse("--check needs a command after --");
  if (check?.trim() === "") refuse("--check is empty; give a shell command");
  if (checkInterval !== undefined && check === undefined) refuse("--check-interval needs --check");
}

/** The result of counting the servers that have a write. */
interface Replication {
  /** The text after `OK`. */
  readonly note: string;
  readonly count: KvReplicasOk | undefined;
  /** Why the servers could not be counted. */
  readonly problem: string | undefined;
}

const NOT_ASKED: Replication = { note: "", count: undefined, problem: undefined };

async function countReplicas(
  kv: KvClient,
  { revision }: KvPutOk,
  waitMs: number,
  timeoutMs: number,
): Promise<Replication> {
  try {
    const count = await kv.replicas(revision, { waitMs, timeoutMs });
    return { note: ` (replicated to ${countText(count)})`, count, problem: undefined };
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    // Counting the replicas failed, but the write was acknowledged, so at least a majority has it.
    return { note: " (replicated to a majority of the nodes)", count: undefined, problem: error.message };
  }
}

function countText({ replicas, members }: KvReplicasOk): string {
  const nodes = members === 1 ? "node" : "nodes";
  return replicas === members ? `${members} ${nodes}` : `${replicas} of ${members} ${nodes}`;
}

/** Formats a revision or version for the table. A user without read permission may get NaN, shown as "unknown". */
function numberCell(number: number): string {
  return Number.isNaN(number) ? "unknown" : String(number);
}

function replicasCell(count: KvReplicasOk | undefined): string {
  return count === undefined ? "a majority" : `${count.replicas} of ${count.members}`;
}

/** Reads a value from standard input. Fails as soon as the input exceeds the maximum size of a value. */
async function readValue(stdin: AsyncIterable<Uint8Array>, hex: boolean): Promise<Uint8Array> {
  // Allow three characters per byte for hex input: two digits and a possible line break.
  const limitBytes = hex ? 3 * KV_VALUE_MAX : KV_VALUE_MAX;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stdin) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > limitBytes) {
      const problem = `standard input has more than ${limitBytes} bytes`;
      throw new CommandFailure(ExitCode.REFUSED, `${problem}; a value has at most ${KV_VALUE_MAX}`);
    }
  }
  const all = Buffer.concat(chunks);
  return hex ? parseData(all.toString("latin1").replace(/\s+/g, ""), true) : all;
}
