/**
 * How long the worst legal entries hold up a server: `npm run bench -- entries [DELETED KEYS …]`.
 *
 * One state machine on a real LMDB file, with as many existing keys as deleted ones. Each entry is checked, applied
 * and answered as by a leader. Prints the processor time of the slowest of three runs, the first of which finds
 * nothing compiled, and of the fastest.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  KV_KEY_MAX,
  KV_LEASES_MAX,
  KV_MAY_ADMINISTER,
  KV_RIGHTS_MAX,
  KV_VALUE_MAX,
  type KvCheck,
  KvField,
  type KvOp,
  KvOpKind,
  KvRelation,
  KvStatus,
} from "../src/kv/gen/kv.ts";
import { encodeCommand } from "../src/kv/native/state/command.ts";
import { openStateMachine } from "../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../src/kv/native/state/state-machine.ts";
import { LmdbRecordStore } from "../src/kv/native/store/lmdb/lmdb-record-store.ts";
import type { KvProcedure } from "../src/kv/protocol/procedure-row.ts";
import { type ArgsOf, PROCEDURES, type WriteName } from "../src/kv/protocol/procedures.ts";
import { EntryKind, EntryRun } from "../src/raft/index.ts";
import { decodeXdr, encodeXdr } from "../src/xdr/index.ts";
import { Workspace } from "./harness/workspace.ts";

const { KV_OP_PUT, KV_OP_GET, KV_OP_DELETE, KV_OP_RANGE, KV_OP_DELETE_SPAN } = KvOpKind;
const NONE = new Uint8Array(0);
const NO_ID = new Uint8Array(8);
const LARGE = Buffer.alloc(KV_VALUE_MAX, "x");
const LIMITS = { valueBytes: KV_VALUE_MAX, rangeBytes: KV_VALUE_MAX };
const HEADER = { cluster: 1, server: 1, term: 1, revision: 1 };
const RUNS = 3;

type Call = { [N in WriteName]: readonly [N, ArgsOf<N>] }[WriteName];

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const numbered = (prefix: string, at: number): Buffer => Buffer.from(prefix + String(at).padStart(8, "0"));
/** Keys that differ only in their last bytes. */
const long = (prefix: string, at: number): Buffer => numbered(prefix.padEnd(KV_KEY_MAX - 8, "."), at);
const idOf = (at: number): Buffer => numbered("", at);
const span = (prefix: string): Pick<KvOp, "key" | "end"> => ({
  key: Buffer.from(prefix),
  end: Buffer.from(`${prefix}~`),
});

function op(kind: KvOpKind, more: Partial<KvOp>): KvOp {
  return { kind, key: NONE, end: NONE, value: NONE, number: 0, lease: NO_ID, ...more };
}

function check(field: KvField, relation: KvRelation, more: Partial<KvCheck>): KvCheck {
  return { field, relation, key: NONE, end: NONE, value: NONE, number: 0, ...more };
}

function txn(ops: readonly KvOp[], checks: readonly KvCheck[] = [], session: Uint8Array = NO_ID): Call {
  return ["txn", { session, sequence: 1, branches: [{ checks, ops }] }];
}

/** Of this thread, which is the one that a server's calls wait for. */
function threadMs(): number {
  // Asking for the process's time brings the kernel's count up to date.
  process.cpuUsage();
  return Number.parseInt(readFileSync("/proc/thread-self/schedstat", "latin1"), 10) / 1e6;
}

class Server {
  readonly machine: StateMachine;

  constructor(records: LmdbRecordStore) {
    this.machine = openStateMachine(records);
  }

  /** Returns the milliseconds of processor time that the call took. */
  write([name, given]: Call): number {
    const { machine } = this;
    const { call, problem, touches } = PROCEDURES[name] as KvProcedure<unknown, unknown>;
    const bytes = encodeXdr(call.args, given);
    const beganMs = threadMs();
    const args = decodeXdr(call.args, bytes);
    if (problem?.(args, LIMITS) !== undefined) throw new Error(`a call of ${name} is not legal`);
    touches(args);
    const index = machine.appliedIndex + 1;
    const entry = {
      index,
      term: 1,
      kind: EntryKind.COMMAND,
      data: encodeCommand(call, bytes, machine.access.version),
    };
    const result = machine.apply(EntryRun.of([entry]), index)!;
    encodeXdr(call.result, { header: HEADER, result });
    const ms = threadMs() - beganMs;
    if (result.status !== KvStatus.KV_OK) throw new Error(`${name}: ${JSON.stringify(result)}`);
    return ms;
  }

  /** In transactions that have room for them. */
  async run(ops: readonly KvOp[]): Promise<void> {
    const each = Math.min(1000, Math.floor(2_000_000 / (ops[0]!.key.length + ops[0]!.value.length + 40)));
    for (let at = 0; at < ops.length; at += each) {
      this.write(txn(ops.slice(at, at + each)));
      if (this.machine.store.uncheckpointedBytes > 64 << 20) await this.checkpoint();
    }
  }

  checkpoint(): Promise<void> {
    const { store, sections, appliedIndex, appliedTerm, logTimeMs } = this.machine;
    return store.checkpoint({ logId: 1, appliedIndex, appliedTerm, logTimeMs }, sections.takeChanges());
  }
}

/** Prepares the store, and returns the call. */
type Case = (server: Server, run: number) => Call | Promise<Call>;

const puts = (keys: readonly Uint8Array[], more: Partial<KvOp> = {}): KvOp[] =>
  keys.map((key) => op(KV_OP_PUT, { key, ...more }));

function casesFor(keys: number): Readonly<Record<string, Case>> {
  const spread = (prefix: string, at: number): Buffer => numbered(prefix, Math.floor((at * keys) / 1000));
  const unchanged = ({ machine }: Server): KvCheck[] =>
    times(1000, (at) =>
      check(KvField.KV_SPAN_CHANGE, KvRelation.KV_NOT_EQUAL, {
        ...span("gone/"),
        key: spread("gone/", at / 8),
        number: machine.revision - 1500,
      }),
    );
  const ranges = (): KvOp[] =>
    times(26, (at) => op(KV_OP_RANGE, { ...span("k"), key: spread("k", 38 * at) }));
  const leaseEnd = async (server: Server, lease: Uint8Array, ops: readonly KvOp[]): Promise<Call> => {
    server.write(["leaseGrant", { lease, ttlMs: 60_000, endsWithKeys: false }]);
    await server.run(ops.map((one) => ({ ...one, lease })));
    return ["leaseRevoke", { leases: [lease], onlyLate: false }];
  };
  const heads = (session: Uint8Array): Call =>
    txn(
      [...times(999, () => op(KV_OP_RANGE, { ...span("gone/"), number: 1 })), ...puts([idOf(0)])],
      [],
      session,
    );
  const writeElsewhere = (server: Server): Promise<void> => server.run(puts(times(2000, idOf)));
  const heavyChecks = async (server: Server): Promise<KvCheck[]> => {
    await server.run(puts([idOf(9999)], { value: LARGE }));
    await writeElsewhere(server);
    const compared = times(16, () => check(KvField.KV_VALUE, KvRelation.KV_NOT_EQUAL, { key: idOf(9999) }));
    return [...compared, ...unchanged(server).slice(16)];
  };
  return {
    "1,000 checks for changes among the deleted keys": async (server) => {
      await writeElsewhere(server);
      return txn([], unchanged(server));
    },
    "1,000 counts of all keys": () =>
      txn(
        [],
        times(1000, (at) =>
          check(KvField.KV_SPAN_COUNT, KvRelation.KV_GREATER, { ...span("k"), key: spread("k", at) }),
        ),
      ),
    "999 reads of the head of the emptied queue, sent again": (server, run) => {
      server.write(heads(idOf(run)));
      return heads(idOf(run));
    },
    "ranges of as many pairs as an answer holds": () => txn(ranges()),
    "1,000 keys of 2,000 bytes deleted, and 999 times again": async (server, run) => {
      await server.run(puts(times(1000, (at) => numbered(`hidden${run}/`.padEnd(2000, "."), at))));
      return txn(times(1000, () => op(KV_OP_DELETE_SPAN, span(`hidden${run}/`))));
    },
    "the same, one at a time and from the back, after checks and 16 MiB compared": async (server, run) => {
      const keys = times(1000, (at) => numbered(`back${run}/`.padEnd(1000, "."), at));
      await server.run(puts(keys));
      const { end } = span(`back${run}/`);
      const ops = keys.slice(0, 500).map((key) => op(KV_OP_DELETE_SPAN, { key, end, number: 1 }));
      const all = op(KV_OP_DELETE_SPAN, { key: keys[500]!, end });
      return txn([all, ...ops.reverse().slice(1)], await heavyChecks(server));
    },
    "500 new keys of 4,096 bytes": (_, run) => txn(puts(times(500, (at) => long("new/", 3 * at + run)))),
    "500 values of 1 MiB replaced and read": async (server, run) => {
      const large = times(500, (at) => numbered("large/", at));
      if (run === 0) await server.run(puts(large, { value: LARGE }));
      return txn([...puts(large), ...large.map((key) => op(KV_OP_GET, { key }))]);
    },
    "a lease ends with 1,000 keys of 4,096 bytes": (server, run) =>
      leaseEnd(server, idOf(run), puts(times(1000, (at) => long("leased/", 3 * at + run)))),
    "a lease ends with 300 values of 1 MiB": (server, run) =>
      leaseEnd(
        server,
        idOf(run),
        puts(
          times(300, (at) => numbered("leased/", at)),
          { value: LARGE },
        ),
      ),
    "10,000 leases end, 1,000 of them with a key": async (server) => {
      const leases = times(KV_LEASES_MAX, idOf);
      for (const lease of leases) server.write(["leaseGrant", { lease, ttlMs: 60_000, endsWithKeys: false }]);
      await server.run(times(1000, (at) => op(KV_OP_PUT, { key: long("each/", at), lease: leases[at]! })));
      return ["leaseRevoke", { leases, onlyLate: false }];
    },
    "all at once: checks, 16 MiB compared, ranges and long keys": async (server, run) => {
      const checks = await heavyChecks(server);
      const ops = [
        ...puts(times(480, (at) => long("all/", 3 * at + run))),
        op(KV_OP_GET, { key: idOf(9999) }),
        ...ranges(),
      ];
      return txn(ops, checks);
    },
    "1,000 deleted keys put again": (_, run) =>
      txn(puts(times(1000, (at) => numbered("gone/", Math.floor((at * keys) / 1000) + run)))),
    "1,024 rights": (_, run) => {
      const admin = (at: number): ArgsOf<"changeAccess">["granted"][number] => ({
        who: `user:${at}`,
        denied: false,
        may: KV_MAY_ADMINISTER,
        start: NONE,
        end: NONE,
      });
      const revoked = times(250, (at) => ({ ...admin(at), may: 1, start: long("", run), end: long("", at) }));
      return ["changeAccess", { granted: times(KV_RIGHTS_MAX, admin), revoked }];
    },
  };
}

/** In an order that has nothing to do with that of the keys. */
async function fill(server: Server, keys: number): Promise<void> {
  for (const [kind, prefix] of [
    [KV_OP_PUT, "k"],
    [KV_OP_PUT, "gone/"],
    [KV_OP_DELETE, "gone/"],
  ] as const)
    for (let first = 0; first < keys; first += 1000)
      await server.run(
        times(1000, (at) => op(kind, { key: numbered(prefix, ((first + at) * 7919) % keys) })),
      );
}

/** Milliseconds of the slowest run and of the fastest, by case. */
async function measure(keys: number, directory: string): Promise<Map<string, string>> {
  const records = await LmdbRecordStore.open(join(directory, `${keys}.mdb`));
  const server = new Server(records);
  await fill(server, keys);
  const results = new Map<string, string>();
  for (const [name, prepare] of Object.entries(casesFor(keys))) {
    const ms: number[] = [];
    for (let run = 0; run < RUNS; run++) {
      const call = await prepare(server, run);
      await server.checkpoint();
      ms.push(server.write(call));
    }
    results.set(name, `${Math.max(...ms).toFixed(0)} / ${Math.min(...ms).toFixed(0)}`);
  }
  await records.close();
  return results;
}

const workspace = new Workspace();
const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100_000, 1_000_000];
process.on("exit", () => workspace.close());
const columns: Map<string, string>[] = [];
for (const keys of sizes) columns.push(await measure(keys, workspace.directory));
console.log(`| entry | ${sizes.map((keys) => `${keys.toLocaleString("en")} deleted keys`).join(" | ")} |`);
console.log(`|---|${"--:|".repeat(sizes.length)}`);
for (const name of columns[0]!.keys())
  console.log(`| ${name} | ${columns.map((column) => column.get(name)).join(" | ")} |`);
console.log(`\nMilliseconds of processor time: the slowest of ${RUNS} runs / the fastest`);
