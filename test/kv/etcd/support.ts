import { KeyedMutex } from "../../../src/base/task-chain.ts";
import { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { KeyLeases } from "../../../src/kv/etcd/key-leases.ts";
import type { BarrierParts } from "../../../src/kv/etcd/lock-barriers.ts";
import { LockValidity } from "../../../src/kv/etcd/lock-validity.ts";
import { OwnLeases } from "../../../src/kv/etcd/own-leases.ts";
import { TXN } from "../../../src/kv/etcd/protocol.ts";
import { EtcdReader, partsFor } from "../../../src/kv/etcd/reader.ts";
import { RestoreGuard } from "../../../src/kv/etcd/restore-guard.ts";
import type { WatchParts } from "../../../src/kv/etcd/revisions.ts";
import type { WriterParts } from "../../../src/kv/etcd/writer.ts";
import { realClock, realRandom } from "../../../src/kv/front/real-ports.ts";
import { type RunningProgram, start } from "../../support/child-programs.ts";
import { freePorts } from "../../support/free-ports.ts";
import { ETCD, type RealEtcd } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { B } from "../../system/behaviour/caller.ts";

/** The gateway's access to etcd, in the test's own process. */
export interface InProcess extends WatchParts {
  reader(revision?: number): EtcdReader;
  /** Returns the parts for writing. Each result acts as another gateway, but on the same connections. */
  writer(lockValidityMs?: number): WriterParts & BarrierParts;
  /** Writes the keys as another etcd client would, 125 per revision. */
  fill(keys: readonly string[], value?: string): Promise<void>;
}

export async function inProcess(
  urls: readonly string[],
  body: (parts: InProcess) => Promise<unknown>,
  timeoutMs: number = 60_000,
): Promise<void> {
  const etcd = new EtcdClient({ urls, tls: {}, user: undefined }, realClock, timeoutMs);
  const parts = partsFor(etcd);
  const fill = async (keys: readonly string[], value = ""): Promise<void> => {
    for (let at = 0; at < keys.length; at += 125) {
      const success = keys.slice(at, at + 125).map((key) => ({ put: { key: B(key), value: B(value) } }));
      await etcd.ask(etcd.newCall(), "once", TXN, { success });
    }
  };
  const reader = (revision = 0): EtcdReader => new EtcdReader(parts, etcd.newCall(), revision);
  const keyLeases = new KeyLeases(parts);
  const writer = (lockValidityMs?: number): WriterParts & BarrierParts => {
    const leases = new OwnLeases(etcd, realRandom);
    const validity = new LockValidity(parts, leases, lockValidityMs);
    const restores = new RestoreGuard(parts, leases, validity);
    return { ...parts, random: realRandom, mutex: new KeyedMutex(), leases, keyLeases, restores, validity };
  };
  await body({ ...parts, random: realRandom, reader, writer, fill }).finally(() => {
    keyLeases.stop();
    etcd.close();
  });
}

export async function startProxy(
  etcd: RealEtcd,
  ...flags: string[]
): Promise<{ url: string; proxy: RunningProgram }> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const command = [
    ETCD,
    "grpc-proxy",
    "start",
    `--endpoints=127.0.0.1:${etcd.ports[0]}`,
    `--listen-addr=${address}`,
    `--advertise-client-url=${address}`,
    `--data-dir=${scratchDirectory()}`,
    ...flags,
  ];
  // The proxy starts a renewal in one thread, and then counts the request in another. If etcd responds in between, the
  // client's response only comes with the next renewal, after a third of the TTL. With one thread, that cannot happen.
  const proxy = start(command, { env: { GOMAXPROCS: "1" } });
  return { url: `http://${address}`, proxy };
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => prefix + String(at).padStart(8, "0"));
}
