import { execFileSync } from "node:child_process";
import { mkdirSync, statfsSync } from "node:fs";
import { eventually } from "./eventually.ts";

/** A file system in memory with a limit, mounted on a directory. Only for tests in namespaces of their own. */
export class SmallDisk {
  readonly path: string;
  private readonly sizeBytes: number;

  static mount(path: string, sizeMib: number): SmallDisk {
    mkdirSync(path, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${sizeMib}m`, "tmpfs", path]);
    return new SmallDisk(path, sizeMib * 2 ** 20);
  }

  private constructor(path: string, sizeBytes: number) {
    this.path = path;
    this.sizeBytes = sizeBytes;
  }

  /**
   * Takes all room but so much, as another program on the same disk may do. A disk cannot be smaller than what is on
   * it, so this waits while a server writes more than that between measuring and resizing: a spare segment, say.
   */
  async fill(leaveBytes: number): Promise<void> {
    await eventually(`${this.path} is made smaller`, () => {
      const { blocks, bfree, bsize } = statfsSync(this.path);
      this.resize((blocks - bfree) * bsize + leaveBytes);
      return true;
    });
  }

  /** Gives back what `fill` took. */
  makeRoom(): void {
    this.resize(this.sizeBytes);
  }

  /** At once, also where files of it are open. */
  unmount(): void {
    execFileSync("umount", ["--lazy", this.path]);
  }

  private resize(sizeBytes: number): void {
    // 0 would be no limit at all.
    const size = Math.max(sizeBytes, 1);
    execFileSync("mount", ["-o", `remount,size=${size}`, this.path], { stdio: "pipe" });
  }
}
