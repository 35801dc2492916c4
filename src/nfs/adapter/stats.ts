/** Converts between the values of `fs.Stats` and file attributes. */
import { constants } from "node:fs";
import type { FileInfo, FileType } from "../file-system.ts";
import type { PromisesStats } from "./promises-fs.ts";

const TYPES = new Map<number, FileType>([
  [constants.S_IFREG, "file"],
  [constants.S_IFDIR, "directory"],
  [constants.S_IFLNK, "symlink"],
  [constants.S_IFBLK, "block"],
  [constants.S_IFCHR, "character"],
  [constants.S_IFSOCK, "socket"],
]);

export function typeOf({ mode }: PromisesStats): FileType {
  return TYPES.get(Number(mode) & constants.S_IFMT) ?? "fifo";
}

/** Splits a device id as major(3) and minor(3) do. */
export function deviceNumbersOf({ rdev }: PromisesStats): FileInfo["deviceNumbers"] {
  if (!rdev) return undefined;
  const id = Number(BigInt.asUintN(32, BigInt(rdev)));
  if (process.platform === "darwin") return { major: id >>> 24, minor: id & 0xff_ffff };
  return { major: (id >>> 8) & 0xfff, minor: (id & 0xff) | ((id >>> 20) << 8) };
}

/**
 * Converts nanoseconds to seconds for `lutimes`. Node.js truncates times to microseconds, so half a microsecond is
 * added to keep a rounding error from losing a whole microsecond.
 */
export function secondsOf(ns: bigint): number {
  // Return a time before 1970 as a string, because Node.js would replace a negative number with the current time.
  if (ns < 0n) return String(-secondsOf(-ns)) as unknown as number;
  return (Number(ns / 1000n) + (ns % 1_000_000_000n === 0n ? 0 : 0.5)) / 1e6;
}

type Time = "a" | "m" | "c" | "birth";

/** Names each field, because V8 cannot optimise an access with a varying key. */
function nsFieldOf(stats: PromisesStats, time: Time): PromisesStats["ctimeNs"] {
  if (time === "birth") return stats.birthtimeNs;
  if (time === "c") return stats.ctimeNs;
  return time === "m" ? stats.mtimeNs : stats.atimeNs;
}

export function nsOf(stats: PromisesStats, time: Time): bigint {
  const ns = nsFieldOf(stats, time);
  return typeof ns === "bigint"
    ? ns
    : BigInt(ns ?? BigInt(Math.round(Number(stats[`${time}timeMs`] ?? 0) * 1e3)) * 1000n);
}
