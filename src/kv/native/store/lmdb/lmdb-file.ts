import { readSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { closing } from "../../../../base/closing.ts";
import { stepByStep } from "../../../../base/steps.ts";
import { StoreDamagedError } from "../format/errors.ts";
import { LmdbNumbers } from "./lmdb-numbers.ts";
import { type LmdbTree, LmdbTreeError, LmdbTrees, NO_PAGE, PAGE_HEADER_BYTES, treeAt } from "./lmdb-trees.ts";

/**
 * An LMDB file begins with two meta pages. All other pages are reachable from the meta page with the later transaction
 * (mdb.c: MDB_page_header, MDB_meta). Pages are numbered from 0.
 */
const META_BYTES = 136;
const TREES_AT = [24, 72] as const;
const TREE_NAMES = ["the tree of free pages", "the tree of databases"] as const;
const MAGIC = 0xbeef_c0de;
const FORMAT = 2;
const PAGE_BYTES_MIN = 256;
const PAGE_BYTES_MAX = 65_536;
/**
 * How far the last page number may exceed the file's size, in pages. The last page may lie after the end of the file,
 * since pages that were freed at once are never written.
 */
const UNWRITTEN_PAGES_MAX = 65_536;
const META = 0x08;

interface MetaPage {
  /** The page's byte offset in the file. */
  readonly at: number;
  readonly pageBytes: number;
  readonly flags: number;
  /** The two top-level trees: the free list, and the directory of named databases. */
  readonly trees: readonly LmdbTree[];
  readonly lastPage: number;
  readonly transaction: number;
}

/**
 * Validates the structure of an LMDB file. LMDB trusts its file, and crashes the process on a bad reference. So all
 * reachable pages are checked before the file is opened, which takes about as long as reading the file.
 *
 * The check cannot run in the background, because a request could reach a damaged page first. It also runs after a
 * clean stop, because an incomplete copy can damage the file of a stopped server.
 *
 * @throws StoreDamagedError; a missing or empty file is not an error
 */
export async function requireLmdbFile(path: string): Promise<void> {
  await using file = await openIfThere(path);
  if (file === undefined) return;
  const { size } = await file.stat();
  if (size > 0) await new LmdbFile(path, file, size).check();
}

/**
 * Checks that an existing lock file can be opened, because LMDB ends the process if it cannot. Rejects with the
 * operating system's error.
 */
export async function requireLockFile(path: string): Promise<void> {
  await using _file = await openIfThere(path);
}

async function openIfThere(path: string): Promise<(FileHandle & AsyncDisposable) | undefined> {
  try {
    const file = closing(await open(path, "r+"));
    // Earlier releases left the file readable by everyone, which matters if the server did not create the directory.
    // Failure is ignored, because only the file's owner can change its mode.
    await file.chmod(0o600).catch(() => {});
    return file;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

class LmdbFile {
  private readonly path: string;
  private readonly file: FileHandle;
  private readonly sizeBytes: number;

  constructor(path: string, file: FileHandle, sizeBytes: number) {
    this.path = path;
    this.file = file;
    this.sizeBytes = sizeBytes;
  }

  async check(): Promise<void> {
    const first = await this.readMeta(0);
    const second = await this.readMeta(first.pageBytes);
    if (first.pageBytes !== second.pageBytes || first.flags !== second.flags)
      throw this.damaged(second.at, "contradicts the first meta page");
    // Check only the trees of the newer meta page, because LMDB may have reused the pages of the older one.
    const { at, trees, pageBytes, transaction } = second.transaction > first.transaction ? second : first;
    const pages = new LmdbTrees({ pageBytes, sizeBytes: this.sizeBytes, transaction }, (target, at) =>
      readSync(this.file.fd, target, 0, target.length, at),
    );
    try {
      for (const [which, name] of TREE_NAMES.entries())
        await stepByStep(
          pages.check(trees[which]!, `${name}, by the meta page at byte ${at},`),
          setImmediate,
        );
    } catch (error) {
      if (error instanceof LmdbTreeError) throw new StoreDamagedError(this.path, null, error.message);
      throw error;
    }
  }

  private async readMeta(at: number): Promise<MetaPage> {
    const page = await this.read(at, PAGE_HEADER_BYTES + META_BYTES);
    const meta = page.from(PAGE_HEADER_BYTES);
    if (meta.u32(0) !== MAGIC || page.u16(18) !== META) throw this.damaged(at, "is not an LMDB meta page");
    const format = meta.u32(4) & 0xffff;
    if (format !== FORMAT) throw this.damaged(at, `has format ${format} instead of ${FORMAT}`);
    const pageBytes = meta.u32(24);
    if (!isPageSize(pageBytes)) throw this.damaged(at, `has pages of ${pageBytes} bytes`);
    const trees = TREES_AT.map((tree) => treeAt(meta, tree));
    const read = { at, pageBytes, flags: meta.u16(28), trees, lastPage: meta.u64(120) };
    this.requirePages(read);
    return { ...read, transaction: meta.u64(128) };
  }

  /** Checks that a meta page's page numbers are plausible for this file. */
  private requirePages({ at, pageBytes, trees, lastPage }: Omit<MetaPage, "transaction">): void {
    const pages = Math.ceil(this.sizeBytes / pageBytes);
    if (lastPage >= pages + UNWRITTEN_PAGES_MAX)
      throw this.damaged(at, `declares ${lastPage} pages, but the file has ${pages}`);
    for (const { root } of trees) {
      if (root !== NO_PAGE && root > lastPage)
        throw this.damaged(at, `points to page ${root}, but the last page is ${lastPage}`);
    }
  }

  private async read(at: number, lengthBytes: number): Promise<LmdbNumbers> {
    const bytes = Buffer.alloc(lengthBytes);
    await this.file.read(bytes, 0, lengthBytes, at);
    return new LmdbNumbers(bytes);
  }

  private damaged(metaAt: number, problem: string): StoreDamagedError {
    return new StoreDamagedError(this.path, null, `the meta page at byte ${metaAt} ${problem}`);
  }
}

function isPageSize(bytes: number): boolean {
  return bytes >= PAGE_BYTES_MIN && bytes <= PAGE_BYTES_MAX && (bytes & (bytes - 1)) === 0;
}
