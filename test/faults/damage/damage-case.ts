import { readdirSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { STORE_PAGE_BYTES as PAGE_BYTES } from "../../../src/kv/native/policy.ts";
import { flipBit } from "../../support/files.ts";
import { readSegment } from "../../support/log-files.ts";
import { seededRandom } from "../../support/seeded-random.ts";

/** Where there is something to damage: data directories of servers that ended in different ways, and snapshot files. */
export interface DamageTarget {
  /** Of a stopped server: `identity.json`, `store.mdb`, `log/`. */
  readonly directory: string;
  /** Of `kv_client snapshot save`. */
  readonly snapshot: string;
}

/** One bit turned over, or the end of a file lost. */
export interface Damage {
  readonly file: string;
  readonly part: "log" | "store" | "identity" | "snapshot";
  readonly kind: "flip" | "truncate";
  readonly offset: number;
  readonly bit: number;
}

type Chance = () => number;

/** Of LMDB's file. */
const META_BYTES = 200;
const PAGE_HEADER_BYTES = 24;
const SEGMENT_HEADER_BYTES = 80;
const FRAME_HEADER_BYTES = 16;
const TRUNCATED_SHARE = 0.25;

/** How often each part is hit: logs and stores are where there is most to go wrong. */
const PARTS = [
  "log",
  "log",
  "log",
  "log",
  "store",
  "store",
  "store",
  "store",
  "identity",
  "snapshot",
] as const;

export function pick<T>(chance: Chance, from: readonly T[]): T {
  return from[below(chance, from.length)]!;
}

function below(chance: Chance, limit: number): number {
  return Math.floor(chance() * limit);
}

/** The damage of this number: the same for the same seed and the same files. */
export function damageOf(seed: number, number: number, target: DamageTarget): Damage {
  const chance = seededRandom(seed * 1_000_003 + number);
  const part = pick(chance, PARTS);
  const file = fileOf(chance, part, target);
  const kind = chance() < TRUNCATED_SHARE ? "truncate" : "flip";
  const offset = offsetIn(chance, part, file);
  return { file, part, kind, offset, bit: below(chance, 8) };
}

export function inflict({ file, kind, offset, bit }: Damage): void {
  if (kind === "truncate") truncateSync(file, offset);
  else flipBit(file, offset, bit);
}

export function describeDamage({ file, kind, offset, bit }: Damage): string {
  return kind === "truncate"
    ? `${file} ends at byte ${offset}`
    : `${file}: bit ${bit} of byte ${offset} is flipped`;
}

function fileOf(chance: Chance, part: Damage["part"], { directory, snapshot }: DamageTarget): string {
  if (part === "snapshot") return snapshot;
  if (part === "identity") return join(directory, "identity.json");
  if (part === "store") return join(directory, "store.mdb");
  const segments = readdirSync(join(directory, "log")).filter((name) => name.endsWith(".log"));
  return join(directory, "log", pick(chance, segments.sort()));
}

/** Any byte is as good as another in theory; most of a log is zeros, and most of a store is values. */
function offsetIn(chance: Chance, part: Damage["part"], file: string): number {
  const { size } = statSync(file);
  const way = below(chance, 4);
  if (part === "log" && way > 0) {
    const { records, usedBytes } = readSegment(file);
    if (way === 1) return below(chance, SEGMENT_HEADER_BYTES);
    if (way === 2 && records.length > 0) {
      const late = records.slice(-5);
      return pick(chance, late) + below(chance, 4 * FRAME_HEADER_BYTES);
    }
    return below(chance, usedBytes);
  }
  if (part === "store" && way === 1) return PAGE_BYTES * below(chance, 2) + below(chance, META_BYTES);
  if (part === "store" && way === 2)
    return PAGE_BYTES * below(chance, size / PAGE_BYTES) + below(chance, PAGE_HEADER_BYTES);
  return below(chance, size);
}
