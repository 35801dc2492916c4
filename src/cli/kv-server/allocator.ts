/**
 * Makes glibc's allocator return freed memory to the system. By default it keeps the memory of the process's worst
 * moment, and the server could not tell that from memory in use (ADR 59).
 */

import { fstatSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import {
  ALLOCATOR_KEPT_BYTES_MAX,
  ALLOCATOR_KEPT_BYTES_MIN,
  ALLOCATOR_KEPT_SHARE,
  ALLOCATOR_MMAP_BYTES,
} from "../policy.ts";

/** The server's own copy of koffi. It has another name so that Kerberos keeps using the program's version. */
const KOFFI = "sundial-koffi";
const STANDARD_OUTPUTS = [1, 2];
const GLIBC_FILE = /\/libc(\.so\.6|-2\.\d+\.so)\b/;

/** Returns the parameters of mallopt(3), by the name that their environment variable and their tunable share. */
function settingsFor(memoryBytes: number): { name: string; parameter: number; value: number }[] {
  const shareBytes = Math.floor(ALLOCATOR_KEPT_SHARE * memoryBytes);
  const keptBytes = Math.min(Math.max(shareBytes, ALLOCATOR_KEPT_BYTES_MIN), ALLOCATOR_KEPT_BYTES_MAX);
  return [
    { name: "trim_threshold", parameter: -1, value: keptBytes },
    { name: "mmap_threshold", parameter: -3, value: ALLOCATOR_MMAP_BYTES },
  ];
}

export interface Glibc {
  mallopt(parameter: number, value: number): number;
  mallocTrim(keptBytes: number): number;
}

export interface Allocator {
  /** Returns all free pages to the system. */
  trim(): void;
  /** False if the operator has chosen how much free memory to keep. It is then trimmed only if it would be short. */
  readonly mayTrimRoutinely: boolean;
}

/**
 * Applies each setting that the operator has not chosen. A preloaded allocator is not affected, because the calls go to
 * glibc's own functions.
 */
export function tuneAllocator(glibc: Glibc, memoryBytes: number, environment: NodeJS.ProcessEnv): Allocator {
  const isChosen = (name: string): boolean =>
    `MALLOC_${name.toUpperCase()}` in environment ||
    `MALLOC_${name.toUpperCase()}_` in environment ||
    (environment["GLIBC_TUNABLES"] ?? "").includes(`glibc.malloc.${name}=`);
  for (const { name, parameter, value } of settingsFor(memoryBytes))
    if (!isChosen(name)) glibc.mallopt(parameter, value);
  return { trim: () => void glibc.mallocTrim(0), mayTrimRoutinely: !isChosen("trim_threshold") };
}

/**
 * Returns undefined if this process does not use glibc.
 * @throws Error if koffi is not installed, or cannot be used here
 */
export function loadGlibc(): Glibc | undefined {
  if (!usesGlibc()) return undefined;
  const library = createRequire(import.meta.url)(KOFFI).load("libc.so.6");
  // At the exit, koffi syncs standard output and error. If they are files on a failing disk, it then hangs forever.
  // The last handler runs first, so this one ends the process before koffi's.
  if (STANDARD_OUTPUTS.some((descriptor) => fstatSync(descriptor).isFile()))
    library.func("int on_exit(void *, void *)")(library.symbol("_exit"), null);
  return {
    mallopt: library.func("int mallopt(int, int)"),
    mallocTrim: library.func("int malloc_trim(size_t)"),
  };
}

function usesGlibc(): boolean {
  try {
    return GLIBC_FILE.test(readFileSync("/proc/self/maps", "latin1"));
  } catch {
    return false;
  }
}
