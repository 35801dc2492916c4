// test-limit-ms: 300000
/** One table of undos, for `kv_client rollback --undo` and `POST /v1/undo` on both engines. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClient } from "../../../src/kv/index.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller, type Json } from "../../support/http-api.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { isSelected } from "./selected-engine.ts";

type Step = (kv: KvClient, key: string) => Promise<unknown>;

interface Case {
  readonly before?: Step;
  readonly undone: Step;
  readonly later?: Step;
  /** The values under the case's prefix after either undo. */
  readonly values: readonly string[];
  /** The exit code, and whether a revision was written. */
  readonly command: string;
  /** The status, the reasons for skipped keys, and whether a revision was written. */
  readonly http: string;
}

const put =
  (value: string): Step =>
  (kv, key) =>
    kv.put(key, value);
const expiring =
  (value: string): Step =>
  (kv, key) =>
    kv.put(key, value, { ttlMs: 600_000 });
const remove: Step = (kv, key) => kv.delete(key);
const WRITES = { command: "0 writes", http: "200 writes" };
const CONFLICT = { command: "1", http: "409" };

const CASES: Record<string, Case> = {
  "a creation": { undone: put("new"), values: [], ...WRITES },
  "a change": { before: put("old"), undone: put("new"), values: ["old"], ...WRITES },
  "a deletion": { before: put("old"), undone: remove, values: ["old"], ...WRITES },
  "a transaction of more keys than one read": {
    before: put("old"),
    undone: (kv, key) => {
      const txn = kv.txn().delete(key);
      for (let at = 0; at < 40; at++) txn.put(`${key}${at}`, "new");
      return txn.commit();
    },
    values: ["old"],
    ...WRITES,
  },
  "a key that changed again": { undone: put("new"), later: put("later"), values: ["later"], ...CONFLICT },
  "a key that was created and deleted again": {
    before: put("old"),
    undone: remove,
    later: (kv, key) => kv.put(key, "later").then(() => kv.delete(key)),
    values: [],
    ...CONFLICT,
  },
  "a revision of other keys": { undone: (kv) => kv.put("other", ""), values: [], command: "1", http: "404" },
  "a put of an unchanged value": {
    before: put("old"),
    undone: put("old"),
    values: ["old"],
    command: "0",
    http: "200 writes",
  },
  "an expiring put over a permanent key": {
    before: put("old"),
    undone: expiring("new"),
    values: ["new"],
    command: "2",
    http: "409 lease",
  },
  "a permanent put over an expiring key": {
    before: expiring("old"),
    undone: put("new"),
    values: ["new"],
    command: "2",
    http: "409 lease",
  },
  "the creation of an expiring key": {
    undone: expiring("new"),
    values: ["new"],
    command: "1",
    http: "409 lease",
  },
  "the deletion of an expiring key": {
    before: expiring("old"),
    undone: remove,
    values: [],
    command: "1",
    http: "409 lease",
  },
  "a change beside the creation of an expiring key": {
    before: put("old"),
    undone: async (kv, key) => {
      const lease = await kv.leases.grant(600_000);
      await kv.txn().put(key, "new").put(`${key}2`, "new", { lease }).commit();
    },
    values: ["old", "new"],
    command: "0 writes",
    http: "200 lease writes",
  },
  "a lock": {
    undone: (kv, key) => kv.lock(key, { ttlMs: 600_000, value: "holder" }),
    values: ["holder"],
    command: "1",
    http: "409 lock",
  },
};

async function checkCases(kv: KvClient, addresses: readonly string[], http: HttpCaller): Promise<void> {
  const fronts = {
    async command(revision: number, prefix: string): Promise<unknown[]> {
      const args = ["--timeout=60s", "rollback", `--undo=${revision}`, `--prefix=${prefix}`];
      return [(await runKvClient({ addresses }, args)).exitCode];
    },
    async http(revision: number, prefix: string): Promise<unknown[]> {
      const { status, json } = await http.ask(`POST undo?revision=${revision}&prefix=${prefix}`);
      return [status, ...(json.skipped ?? []).map(({ reason }: Json) => reason)];
    },
  };
  for (const [at, [name, row]] of Object.entries(CASES).entries())
    for (const front of ["command", "http"] as const) {
      const prefix = `${front}/${at}/`;
      const key = `${prefix}k`;
      const lastChange = async (): Promise<number | undefined> =>
        (await kv.log({ prefix: "", limit: 1, withLocks: true }).next()).value!.entries[0]?.revision;
      await row.before?.(kv, key);
      await row.undone(kv, key);
      const revision = (await lastChange())!;
      await row.later?.(kv, key);
      const last = await lastChange();
      const outcome = await fronts[front](revision, prefix);
      if ((await lastChange()) !== last) outcome.push("writes");
      const values = (await kv.range({ prefix, withLocks: true })).pairs.map(({ value }) => value.toString());
      assert.equal([outcome.join(" "), values], [row[front], row.values], `${front}: ${name}`);
    }
}

if (isSelected("sundial"))
  test("sundial: the command and HTTP undo each case", async () => {
    const { cluster, ports } = await startHttpCluster(1);
    await checkCases(cluster.client(), cluster.addresses, new HttpCaller(ports[0]!)).finally(() =>
      cluster.stop(),
    );
  });

if (isSelected("etcd"))
  testWithEtcd("etcd: the command and HTTP undo each case", {}, async (etcd) => {
    const [port] = (await freePorts(1)) as [number];
    const { kv, address } = await etcd.gateway([
      `--http=${port}`,
      "--http-data",
      "--request-timeout-ms=60000",
    ]);
    await checkCases(kv, [address], await new HttpCaller(port).ready());
  });

test.run();
