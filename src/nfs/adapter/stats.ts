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
 * Converts nanoseconds to seconds for `lutimes`, with a precision of microseconds. Node.js truncates the number, to
 * microseconds or to nanoseconds depending on its version. A time that has no exact floating-point form is therefore
 * rounded up, so that it stays in its microsecond.
 */
export function secondsOf(ns: bigint): number {
  // Return a time before 1970 as a string, because Node.js would replace a negative number with the current time.
  if (ns < 0n) return String(-secondsOf(-ns)) as unknown as number;
  const whole = Number(ns / 1_000_000_000n);
  const microseconds = Number((ns / 1000n) % 1_000_000n);
  const nearest = whole + microseconds / 1e6;
  return (nearest - whole) * 1e9 < microseconds * 1000 ? nextAfter(nearest) : nearest;
}

/** Returns the smallest floating-point number above a positive number. */
function nextAfter(value: number): number {
  const number = Float64Array.of(value);
  new BigUint64Array(number.buffer)[0]! += 1n;
  return number[0]!;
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
