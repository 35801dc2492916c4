import { createHash } from "node:crypto";
import { performance } from "node:perf_hooks";
import { mountedDevices } from "../kernel-state.ts";
import { contains } from "./path-locks.ts";
import { textOf } from "./promises-fs.ts";

/** Reading the mount table costs more than a lookup, so the result is cached for this long. */
const MAX_AGE_MS = 100;

/** Tracks the mounts in an export whose file system is already part of the export, such as bind mounts. */
export class RepeatedMounts {
  private readonly root: string;
  private paths = new Set<string>();
  private readAtMs = -Infinity;

  constructor(root: string) {
    this.root = root;
  }

  mountPoints(): ReadonlySet<string> {
    if (performance.now() - this.readAtMs > MAX_AGE_MS) this.refresh();
    return this.paths;
  }

  /** Returns a number for a mount point that survives restarts, and renames of its parent directories. */
  tagOf(parentKey: bigint, name: string): bigint {
    return createHash("sha256").update(`${parentKey}/${name}`).digest().readBigUInt64BE();
  }

  refresh(): void {
    // Map each mount point to its device. If a path has several mounts, keep the last, which hides the earlier mounts.
    const devices = new Map(mountedDevices().map(({ path, device }) => [textOf(path), device]));
    const enclosing = [...devices.keys()].filter((path) => contains(path, this.root)).sort();
    const seen = new Set([devices.get(enclosing.at(-1) ?? "/")]);
    this.paths = new Set();
    for (const [path, device] of devices) {
      if (path === this.root || !contains(this.root, path)) continue;
      if (seen.has(device)) this.paths.add(path);
      seen.add(device);
    }
    this.readAtMs = performance.now();
  }
}
