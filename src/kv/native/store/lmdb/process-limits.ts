/** The limits of the process (`ulimit`) that bound the size of the store's file. Only Linux reports them. */
import { readFileSync, statSync } from "node:fs";
import { CheckpointError } from "../format/errors.ts";

/** The address space reserved for writes that pile up in memory when checkpoints fail. Small stores are exempt. */
const RESERVED_BYTES = 384 << 20;
const SMALL_STORE_BYTES = 32 << 20;
/** The factor by which records can exceed their own size on disk, because pages are only partly filled. */
const PAGE_OVERHEAD = 2;
/**
 * The address space needed for growth, as a multiple of the file's size. LMDB grows by mapping twice its size, and
 * keeps its earlier maps. It crashes if that fails.
 */
const MAP_GROWTH = 2;

/**
 * @param proc  the process's directory in /proc
 * @throws CheckpointError `ENOSPC` if a limit does not allow the file at `path` to grow by `recordBytes`
 */
export function requireWithinLimits(path: string, recordBytes: number, proc: string = "/proc/self"): void {
  const limits = readOrEmpty(`${proc}/limits`);
  const fileLimit = numberAfter("Max file size", limits);
  const addressLimit = numberAfter("Max address space", limits);
  if (fileLimit === undefined && addressLimit === undefined) return;
  const fileBytes = statSync(path).size + PAGE_OVERHEAD * recordBytes;
  const exceeded = (limit: string): Error =>
    new CheckpointError("ENOSPC", `${path} cannot grow; raise the process's limit on ${limit}`);
  if (fileLimit !== undefined && fileBytes > fileLimit) throw exceeded("file size (ulimit -f)");
  const mappedBytes = 1024 * (numberAfter("VmSize:", readOrEmpty(`${proc}/status`)) ?? 0);
  const reservedBytes = fileBytes < SMALL_STORE_BYTES ? 0 : RESERVED_BYTES;
  if (addressLimit !== undefined && mappedBytes + MAP_GROWTH * fileBytes + reservedBytes > addressLimit)
    throw exceeded("address space (ulimit -v)");
}

function numberAfter(label: string, text: string): number | undefined {
  const match = new RegExp(`^${label}\\s+(\\d+)`, "m").exec(text);
  return match === null ? undefined : Number(match[1]);
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
