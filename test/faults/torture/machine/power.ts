import { mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { buildLibrary, type Preloaded } from "./preloaded.ts";
import { loseContent } from "./unsynced-content.ts";
import { UnsyncedNames } from "./unsynced-names.ts";

/**
 * The power of a program's machine. When it fails, of what the program has done to its directory what was not synced is
 * lost: any sector that was written, and any name that was given, changed or taken away, may be there or not.
 */
export class Power implements Preloaded {
  readonly library: string;
  private readonly dataDir: string;
  private readonly state: string;
  private readonly kept: string;

  /** @throws Error when there is no gcc */
  static buildLibrary(directory: string): string {
    return buildLibrary(new URL("power.c", import.meta.url), directory);
  }

  /**
   * @param dataDir  its path as the kernel knows it; it need not be there yet
   * @param state  a directory for this program alone, which is on another disk if that of `dataDir` may become full
   */
  constructor(library: string, dataDir: string, state: string) {
    this.library = library;
    this.dataDir = dataDir;
    this.state = state;
    this.kept = `${dataDir}-kept`;
    this.settle();
  }

  get variables(): Readonly<Record<string, string>> {
    return {
      SUNDIAL_POWER_DATA: this.dataDir,
      SUNDIAL_POWER_STATE: this.state,
      SUNDIAL_POWER_KEPT: this.kept,
      // Its writes would pass by the library.
      UV_USE_IO_URING: "0",
    };
  }

  /** All that is there is taken to be synced. Whoever changes the directory in the program's place says so by this. */
  settle(): void {
    for (const directory of [this.state, this.kept]) {
      rmSync(directory, { recursive: true, force: true });
      mkdirSync(directory);
    }
  }

  /**
   * The power fails, and comes back. The program must have been killed.
   * @param random  decides what has arrived though it was not synced
   */
  fail(random: () => number): void {
    const chance = [0, 0.5, 1][Math.floor(random() * 3)]!;
    const arrives = (): boolean => random() < chance;
    new UnsyncedNames(this.dataDir, this.kept, join(this.state, "names")).lose(arrives);
    for (const entry of readdirSync(this.dataDir, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      loseContent(path, join(this.state, `${statSync(path, { bigint: true }).ino}`), arrives);
    }
    this.settle();
  }
}
