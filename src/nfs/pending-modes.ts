import { LruCache } from "../base/lru-cache.ts";
import type { FileInfo } from "./file-system.ts";

/** An entry normally lasts for one round trip. */
const FILES_KEPT = 10_000;

/**
 * Applies default ACLs to exclusive creates. Such a call carries no mode (RFC 1813 §3.3.8). The client sends the mode in a
 * SETATTR, which would otherwise act as chmod(2), and grant what the directory's default ACL denies.
 */
export class PendingModes {
  private readonly files = new LruCache<bigint, { withheldMode: number; mtimeNs: bigint }>(FILES_KEPT);

  /** Records the result of an exclusive create. */
  add({ id, mtimeNs }: FileInfo, withheldMode: number): void {
    if (withheldMode !== 0) this.files.set(id, { withheldMode, mtimeNs });
  }

  /**
   * Returns the bits that a SETATTR must not set. Its file is new while the modification time holds the create's verifier,
   * which that SETATTR replaces.
   */
  withheldFrom(file: FileInfo): number {
    const created = this.files.get(file.id);
    return created?.mtimeNs === file.mtimeNs ? created.withheldMode : 0;
  }

  delete({ id }: FileInfo): void {
    this.files.delete(id);
  }
}
