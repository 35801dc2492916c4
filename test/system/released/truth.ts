/** What is in data directories that a release wrote, as its clients were told at the time. */
import type { KvStanding } from "../../../src/kv/gen/kv.ts";
import type { KvClient, KvRight, KvSettingChanges } from "../../../src/kv/index.ts";
import { entriesOf } from "../../support/revision-log.ts";

/** Keys and values are bytes, a character each (latin1). */
export interface Truth {
  readonly revision: number;
  readonly storeHash: number;
  readonly members: readonly {
    readonly server: number;
    readonly address: string;
    readonly standing: KvStanding;
  }[];
  /** All that changed a key: the first has revision 1. Without a value: the key was removed. Empty with `holdings`. */
  readonly writes: readonly { readonly key: string; readonly value?: string }[];
  /** The last write of each session, which gets the same result when it is sent again. */
  readonly retries: readonly Retry[];
  readonly holdings?: Holdings;
  /** The time and author of each readable revision, newest first, if the cluster records them (from 0.5.0). */
  readonly stamps?: readonly Stamp[];
}

export interface Stamp {
  readonly revision: number;
  readonly timeMs: number | null;
  readonly author: string | null;
  readonly isExpiry: boolean;
}

/** What is in a store that was compacted, and has more than pairs. */
export interface Holdings {
  /** The first revision that can be read. */
  readonly oldest: number;
  /** The pairs of that revision, and then what a watch told. Without a pair: the key was removed. */
  readonly changes: readonly { readonly revision: number; readonly key: string; readonly pair?: Pair }[];
  /** With those of `KvClient`, which have no retries. */
  readonly sessions: number;
  readonly leases: readonly Lease[];
  /** The places of one lock, the holder first. */
  readonly queue: readonly string[];
  readonly rights: Rights;
  /** Those that were changed. */
  readonly settings: KvSettingChanges;
  /** The ids of the servers that should lead (from 0.4.0). */
  readonly preferredLeaders?: readonly number[];
  /** Values that have been replaced, and whether each had a lease (from 0.4.0). */
  readonly replaced?: readonly ReplacedValue[];
  /** A lease whose id was derived from the cluster's secret (from 0.5.0). */
  readonly secretGrant?: SecretGrant;
  /** False if the store has had too few changes for a key image. */
  readonly hasImage?: boolean;
  /** The name of a lock that is held with a limit of 2 (from 1.1.0). */
  readonly limitedLock?: string | undefined;
  /** True if the leases record that the user `admin` granted them (from 2.1.0). */
  readonly hasGrantors?: boolean;
}

/** A lease that the user `admin` was granted over HTTP. */
export interface SecretGrant {
  readonly idempotencyKey: string;
  readonly id: string;
}

/** The contents of the etcd data directory that a release's gateway wrote. */
export interface GatewayTruth {
  readonly pairs: readonly [key: string, pair: Pair][];
  readonly rights: Rights;
  /** The key of the holder of the lock `lock`. */
  readonly holder: string;
  readonly secretGrant: SecretGrant;
  /** The value and revision of the epoch record. */
  readonly epoch: object;
  /** The value of `--etcd-lock-validity-ms`, which a record holds (from 1.0.0). */
  readonly lockValidityMs?: number;
  /** The name of a lock that is held with a limit of 2 (from 1.1.0). */
  readonly limitedLock?: string;
  /** True if the leases record that the user `admin` granted them (from 2.1.0). */
  readonly hasGrantors?: boolean;
}

export interface ReplacedValue {
  readonly key: string;
  /** A revision at which the key had the value. */
  readonly revision: number;
  readonly hadLease: boolean;
  /** True for a lock entry (from 0.5.0). */
  readonly wasLock?: boolean;
}

export interface Lease {
  readonly id: string;
  readonly ttlMs: number;
  readonly endsWithKeys: boolean;
  readonly keys: readonly string[];
}

export interface Rights {
  readonly version: number;
  readonly list: readonly (Omit<KvRight, "start" | "end"> & Record<"start" | "end", string>)[];
}

/** What should be in data directories that a release left broken. */
export interface BrokenTruth extends Pick<Truth, "members"> {
  readonly pairs: readonly [key: string, pair: Pair][];
  /** A key that was deleted, and the servers that still have this value of it on their disks. */
  readonly ghost?: { readonly key: string; readonly value: string; readonly servers: readonly number[] };
}

/** The contents of the export file and the contexts file of a release. */
export interface FilesTruth {
  readonly permanent: Readonly<Record<string, string>>;
  readonly expiring: Readonly<Record<string, string>>;
  /** The lock key that the export file marks (from 0.5.0). */
  readonly lock?: string;
  /** The output of `kv_client context list --output=json`. */
  readonly contexts: string;
  /** The document under `shop/`, which `document.jsonl` and the fallback file `settings` contain (from 2.0.0). */
  readonly document?: unknown;
}

export interface Retry {
  readonly call: "put" | "delete" | "txn" | "lock";
  /** In XDR, as in `idl/kv.x`; in hex. */
  readonly args: string;
  readonly result: string;
}

export interface Pair {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly keyVersion: number;
}

export function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

export function toBytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** All keys as they are, or as they were at a revision. */
export async function pairsOf(kv: KvClient, revision = 0): Promise<[key: string, pair: Pair][]> {
  const pairs: [string, Pair][] = [];
  for await (const { key, value, ...revisions } of kv.scan({ revision, withLocks: true }))
    pairs.push([toText(key), { value: toText(value), ...revisions }]);
  return pairs;
}

export async function membersOf(kv: KvClient): Promise<Truth["members"]> {
  const { members } = await kv.cluster.members();
  return members.map(({ server, address, standing }) => ({ server, address, standing }));
}

/** Returns the stamps up to a revision, newest first. */
export async function stampsOf(kv: KvClient, revision: number): Promise<Stamp[]> {
  const entries = await entriesOf(kv.log({ revision, withLocks: true }));
  return entries.map((entry) => ({
    revision: entry.revision,
    timeMs: entry.time?.getTime() ?? null,
    author: entry.author ?? null,
    isExpiry: entry.isExpiry,
  }));
}

export async function rightsOf(kv: KvClient): Promise<Rights> {
  const { rightsVersion, rights } = await kv.access.list();
  const list = rights.map((right) => ({ ...right, start: toText(right.start), end: toText(right.end) }));
  return { version: rightsVersion, list };
}

/** The keys and what they were at a revision, in the order of their bytes. */
export function pairsAt({ writes, holdings }: Truth, revision: number): [key: string, pair: Pair][] {
  const pairs = new Map<string, Pair>();
  for (const { key, pair } of holdings?.changes.filter((change) => change.revision <= revision) ?? []) {
    if (pair === undefined) pairs.delete(key);
    else pairs.set(key, pair);
  }
  writes.slice(0, revision).forEach(({ key, value }, i) => {
    const modRevision = i + 1;
    const before = pairs.get(key) ?? { createRevision: modRevision, keyVersion: 0 };
    if (value === undefined) pairs.delete(key);
    else
      pairs.set(key, {
        value,
        createRevision: before.createRevision,
        modRevision,
        keyVersion: before.keyVersion + 1,
      });
  });
  return [...pairs].sort(([a], [b]) => (a < b ? -1 : 1));
}
