import { openSync, readSync } from "node:fs";

const STATUS_PATH = "/proc/self/status";
/** The page tables grow with the mapped store, and stay when its pages are dropped. A sandbox may not report them. */
const OWN_KIB = /^RssAnon:\s*(\d+) kB(?:[\s\S]*^VmPTE:\s*(\d+) kB)?/m;

/** The open status file, so that a measurement needs no free descriptor. It is null where the system has none. */
let status: { readonly descriptor: number; readonly buffer: Buffer } | null | undefined;

/**
 * Returns the memory of this process and its page tables, without mapped files, which the system can drop. Outside
 * Linux, it is only what V8 knows of: the heap and the buffers.
 */
export function ownBytes(): number {
  if (status === undefined) status = openStatus();
  if (status !== null) {
    const { descriptor, buffer } = status;
    const length = readSync(descriptor, buffer, 0, buffer.length, 0);
    const found = OWN_KIB.exec(buffer.toString("latin1", 0, length));
    if (found !== null) return (Number(found[1]) + Number(found[2] ?? 0)) * 1024;
  }
  const { heapTotal, external } = process.memoryUsage();
  return heapTotal + external;
}

function openStatus(): NonNullable<typeof status> | null {
  try {
    return { descriptor: openSync(STATUS_PATH, "r"), buffer: Buffer.alloc(8192) };
  } catch {
    return null;
  }
}
