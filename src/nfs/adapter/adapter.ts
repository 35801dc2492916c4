import { constants } from "node:fs";
import { errnoOf } from "../../base/system-error.ts";
import {
  type DirectoryEntry,
  type FileChanges,
  type FileSystem,
  type FileWriter,
  fileError,
  type NewFile,
  type Space,
} from "../file-system.ts";
import { refuseOptions } from "../server.ts";
import { Inodes, ifGone, type PathFile, pathIn } from "./inodes.ts";
import { Listings } from "./listings.ts";
import { BIGINT, nativeOf, type PromisesFile, type PromisesFs, textOf } from "./promises-fs.ts";

const { O_RDONLY, O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW, O_NONBLOCK } = constants;
/** See statfs(2). */
const OVERLAYFS_MAGIC = 0x794c_7630;
/** memfs fills a hole with zeros, so one small call could take all memory. */
const HOLE_MAX_BYTES = 256 * 1024 * 1024;

/**
 * Adapts a directory of any `fs.promises`-compatible object to a file system for `serveNfs` and `mountNfs`.
 * Clients see symbolic links, but the server never follows them.
 * @throws Error from `fs` if `path` is not a directory
 */
export async function fromPromises(
  fs: PromisesFs,
  path: string,
  options: { readonly readOnly?: boolean } = {},
): Promise<FileSystem> {
  const { readOnly = false, ...unknown } = options;
  refuseOptions(unknown);
  const top = textOf(await fs.realpath(path));
  const isOverlay = Number((await fs.statfs?.(top).catch(() => undefined))?.type) === OVERLAYFS_MAGIC;
  const inodes = new Inodes(fs, top, await fs.lstat(top, BIGINT), isOverlay);
  if ((await inodes.root()).type !== "directory")
    throw Object.assign(fileError("ENOTDIR"), { message: `ENOTDIR: not a directory, '${path}'` });
  const listings = new Listings(fs);
  const opener = new Opener(fs, inodes);
  const files: FileSystem<PathFile> = {
    root: () => inodes.root(),
    find: (handle) => inodes.find(handle),
    lookup: (directory, name) => inodes.lookup(directory, name),
    parent: (directory) => inodes.parent(directory),
    async *list(directory, after, expected): AsyncGenerator<DirectoryEntry<PathFile>> {
      for (let last = Number(after), count = expected; ; count = Math.ceil(expected / 8)) {
        const names = await listings.after(directory, last, count);
        if (names.length === 0) return;
        const found = await Promise.all(
          names.map(({ name }) => inodes.lookup(directory, name).catch(ifGone)),
        );
        for (const [at, { name, cookie }] of names.entries()) {
          if (found[at] !== undefined) yield { name, cookie: BigInt(cookie), file: found[at] };
          last = cookie;
        }
      }
    },
    read: (file, offset, count) =>
      opener.using(file, O_RDONLY, async (open) => {
        const data = Buffer.allocUnsafe(count);
        for (let done = 0; done < count; ) {
          const { bytesRead } = await open.read(data, done, count - done, offset + done);
          if (bytesRead === 0) return data.subarray(0, done);
          done += bytesRead;
        }
        return data;
      }),
    readlink: async (link) => textOf(await fs.readlink(nativeOf(link.path), { encoding: "buffer" })),
    ...(fs.statfs && { space: () => spaceOf(fs, top) }),
    writer: readOnly ? undefined : writerOf(fs, inodes, opener),
  };
  return files;
}

async function spaceOf(fs: PromisesFs, path: string): Promise<Space> {
  const { bsize, blocks, bavail, files, ffree } = await fs.statfs!(path);
  const bytesOf = (count: number | bigint): number => Number(count) * Number(bsize);
  return {
    bytes: bytesOf(blocks),
    freeBytes: bytesOf(bavail),
    files: Number(files),
    freeFiles: Number(ffree),
  };
}

function writerOf(fs: PromisesFs, inodes: Inodes, opener: Opener): FileWriter<PathFile> {
  const at = (directory: PathFile, name: string): string | Buffer => nativeOf(pathIn(directory, name));
  const link = async (file: PathFile, directory: PathFile, name: string): Promise<void> => {
    await fs.link!(nativeOf(file.path), at(directory, name));
    await inodes.lookup(directory, name);
  };
  const requireRoom = (file: PathFile, offset: number): void => {
    if (inodes.isInMemory && offset - file.size > HOLE_MAX_BYTES) throw fileError("EFBIG");
  };
  const remove = ({ type, path }: PathFile): Promise<void> =>
    type === "directory" ? fs.rmdir(nativeOf(path)) : fs.unlink(nativeOf(path));
  return {
    async create(directory, name, what: NewFile) {
      const path = at(directory, name);
      if (what.type === "symlink") await fs.symlink(nativeOf(what.target), path);
      else if (what.type === "directory") await fs.mkdir(path, what.mode);
      else await (await fs.open(path, O_WRONLY | O_CREAT | O_EXCL, what.mode | 0o200)).close();
      return inodes.lookup(directory, name);
    },
    write: (file, offset, data, isDurable) =>
      opener.using(file, O_WRONLY, async (open) => {
        requireRoom(file, offset);
        for (let done = 0; done < data.length; )
          done += (await open.write(data, done, data.length - done, offset + done)).bytesWritten;
        if (isDurable) await open.sync?.();
      }),
    sync: (file) => opener.using(file, O_WRONLY, async (open) => open.sync?.()),
    async change(file, { size, uid, gid, mode, atimeNs, mtimeNs }: FileChanges) {
      const path = nativeOf(file.path);
      requireRoom(file, size ?? 0);
      if (size !== undefined) await opener.using(file, O_WRONLY, (open) => open.truncate(size));
      if ((uid ?? gid) !== undefined) await inodes.giveTo(file, uid ?? file.uid, gid ?? file.gid);
      // chmod would follow a link, whose own mode means nothing.
      if (mode !== undefined && file.type !== "symlink") await fs.chmod(path, mode);
      if ((atimeNs ?? mtimeNs) === undefined) return;
      const now = size === undefined ? file : await inodes.find(file.handle);
      await fs.lutimes(path, secondsOf(atimeNs ?? now.atimeNs), secondsOf(mtimeNs ?? now.mtimeNs));
    },
    async remove(_directory, _name, file) {
      await remove(file);
      inodes.unlinked(file);
    },
    async rename(from, name, to, newName) {
      const file = await inodes.lookup(from, name);
      const replaced = await inodes.lookup(to, newName).catch(ifGone);
      // memfs would move a directory into itself or over a full one, and in place of a link what that leads to.
      if (`${to.path}/`.startsWith(`${file.path}/`)) throw fileError("EINVAL");
      if (inodes.isInMemory && file.type !== "file" && replaced !== undefined) await remove(replaced);
      if (inodes.isInMemory && file.type === "symlink" && fs.link) {
        await link(file, to, newName);
        await fs.unlink(nativeOf(file.path));
      } else await fs.rename(nativeOf(file.path), at(to, newName));
      if (replaced !== undefined) inodes.unlinked(replaced);
      await inodes.lookup(to, newName).catch(ifGone);
    },
    ...(fs.link && { link }),
  };
}

/** Node cuts times to microseconds: without the half, rounding would take one away. */
function secondsOf(ns: bigint): number {
  return (Number(ns / 1000n) + (ns % 1_000_000_000n === 0n ? 0 : 0.5)) / 1e6;
}

/** Opens a file for one call, and makes sure that nobody has put another in its place. */
class Opener {
  private readonly fs: PromisesFs;
  private readonly inodes: Inodes;

  constructor(fs: PromisesFs, inodes: Inodes) {
    this.fs = fs;
    this.inodes = inodes;
  }

  async using<Result>(
    file: PathFile,
    flags: number,
    use: (open: PromisesFile) => Promise<Result>,
  ): Promise<Result> {
    const open = await this.open(file, flags).catch(ifGone);
    try {
      if (open === undefined || !this.inodes.isSame(file.inode, await open.stat(BIGINT)))
        throw fileError("ESTALE");
      return await use(open);
    } catch (error) {
      // So memfs refuses a file that no buffer can hold.
      throw errnoOf(error) === "ERR_OUT_OF_RANGE" ? fileError("EFBIG") : error;
    } finally {
      await open?.close();
    }
  }

  private async open({ path: text, mode }: PathFile, flags: number): Promise<PromisesFile> {
    const path = nativeOf(text);
    const open = (): Promise<PromisesFile> => this.fs.open(path, flags | O_NOFOLLOW | O_NONBLOCK);
    try {
      return await open();
    } catch (error) {
      // git and cp make files without the right to write, and then write them.
      if (errnoOf(error) !== "EACCES" || flags !== O_WRONLY || mode & 0o200) throw error;
      await this.fs.chmod(path, mode | 0o200).catch(() => Promise.reject(error));
      return open().finally(() => this.fs.chmod(path, mode));
    }
  }
}
