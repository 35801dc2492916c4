import { hash } from "node:crypto";
import { LruCache } from "../../base/lru-cache.ts";
import type { DirectoryEntry } from "../file-system.ts";
import { Nfsstat3 } from "../gen/nfs.ts";
import { statusOf } from "../status.ts";
import { type PathFile, pathIn } from "./inode.ts";
import type { Paths } from "./paths.ts";
import { ifGone, namesIn, nativeOf, type PromisesFs } from "./promises-fs.ts";

/**
 * A directory entry with its READDIR cookie. The cookie is a hash of the name, and entries are listed in cookie order.
 * Cookies therefore need no server state, and stay valid when the directory changes.
 */
interface Name {
  readonly name: string;
  cookie: number;
}

interface Listing {
  readonly names: readonly Name[];
  /** The directory's change time when it was read. */
  readonly ctimeNs: bigint;
  /** Until this time, the listing is used even if the directory changes. Rereading for each page would be quadratic. */
  readonly goodUntilMs: number;
}

const NAMES_KEPT = 200_000;
/** A listing may be reused for this multiple of the time that it took to read. */
const REUSE_FACTOR = 20;

/** Lists directories page by page, and caches their names between pages. */
export class Listings {
  private readonly fs: PromisesFs;
  private readonly paths: Paths;
  private readonly kept = new LruCache<bigint, Listing>(NAMES_KEPT, ({ names }) => names.length + 1);

  constructor(fs: PromisesFs, paths: Paths) {
    this.fs = fs;
    this.paths = paths;
  }

  async *list(
    directory: PathFile,
    after: bigint,
    expected: number,
  ): AsyncGenerator<DirectoryEntry<PathFile>> {
    for (let last = Number(after), count = expected; ; count = Math.ceil(expected / 8)) {
      const names = await this.after(directory, last, count);
      if (names.length === 0) return;
      const files = await Promise.all(names.map((name) => this.fileOf(directory, name)));
      if (files.includes(undefined)) await this.paths.requireUnmoved(directory);
      for (const [at, { name, cookie }] of names.entries()) {
        if (files[at] !== undefined) yield { name, cookie: BigInt(cookie), file: files[at] };
        last = cookie;
      }
    }
  }

  /**
   * Looks up a listed name, or returns undefined if the file is gone. An entry that cannot be examined, such as a dead
   * mount, is listed without a handle. LOOKUP reports its error.
   */
  private async fileOf(directory: PathFile, { name, cookie }: Name): Promise<PathFile | undefined> {
    try {
      return await this.paths.lookup(directory, name).catch(ifGone);
    } catch (error) {
      if (statusOf(error) === Nfsstat3.NFS3ERR_JUKEBOX) throw error;
      return { ...directory, path: pathIn(directory, name), id: BigInt(cookie), handle: new Uint8Array() };
    }
  }

  /** Returns up to `count` entries after a cookie, or an empty array at the end of the directory. */
  private async after(directory: PathFile, cookie: number, count: number): Promise<readonly Name[]> {
    let listing = cookie === 0 ? undefined : this.kept.get(directory.id);
    if (
      listing === undefined ||
      (listing.ctimeNs !== directory.ctimeNs && performance.now() > listing.goodUntilMs)
    )
      listing = await this.read(directory);
    const { names } = listing;
    let low = 0;
    let high = names.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (names[middle]!.cookie <= cookie) low = middle + 1;
      else high = middle;
    }
    return names.slice(low, low + count);
  }

  private async read(directory: PathFile): Promise<Listing> {
    const { id, ctimeNs } = directory;
    const beganMs = performance.now();
    const names = (await this.paths.using(directory, ({ path }) => namesIn(this.fs, nativeOf(path))))
      .map(
        (name): Name => ({ name, cookie: Number.parseInt(hash("sha256", nativeOf(name)).slice(0, 13), 16) }),
      )
      .sort((a, b) => a.cookie - b.cookie);
    names.forEach((one, at) => {
      one.cookie = Math.max(one.cookie, (names[at - 1]?.cookie ?? 0) + 1);
    });
    await this.paths.requireUnmoved(directory);
    const listing = { names, ctimeNs, goodUntilMs: beganMs + REUSE_FACTOR * (performance.now() - beganMs) };
    this.kept.set(id, listing);
    return listing;
  }
}
