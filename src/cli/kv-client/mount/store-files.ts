/**
 * This folder presents the store as a read-only NFS file system, for `kv_client mount`. Start reading at `StoreFiles`.
 *
 * Tested in `test/cli/kv-client/mount.test.ts`.
 */
import { hash } from "node:crypto";
import { LruCache } from "../../../base/lru-cache.ts";
import type { KvEntry, KvEntryList } from "../../../kv/client/keys/entries.ts";
import { type DirectoryEntry, type FileInfo, type FileSystem, fileError } from "../../../nfs/index.ts";
import { FileTimes } from "./file-times.ts";
import { type HandleTarget, handleOf, isRoot, Kind, ROOT, targetOf } from "./handles.ts";
import { ENTRY_BYTES, ifCompacted, ifTooLarge, type Keys, MIB } from "./keys.ts";
import { nameOf, PAST_NAME, partOf, VALUE_NAME } from "./names.ts";

interface StoreFile extends FileInfo {
  readonly target: HandleTarget;
  /** For a directory, the revision at which it is read. For a file, the `modRevision` of its value. */
  readonly revision: number;
}

interface Mark {
  readonly key: Buffer;
  /** The paths that were listed as files, and would sort after `key` as directories. Undefined if unknown. */
  readonly listed: readonly string[] | undefined;
}

interface ListingStart {
  readonly revision: number;
  /** The position to continue after, or 0 to start at the beginning. */
  readonly after: bigint;
  /** The key after which the directory listing continues, if it is known. */
  readonly mark?: Mark | undefined;
}

export interface StoreView {
  /** The revision that the mount shows outside `.at`, or 0 for the latest. */
  readonly revision: number;
  /** Identifies the cluster, prefix and revision. Mounts with the same identity accept each other's file handles. */
  readonly identity: string;
  /** Whether the servers may know the times of changes. */
  readonly hasTimes: boolean;
  readonly uid: number;
  readonly gid: number;
  /** The permission bits of the files. */
  readonly mode: number;
}

/** An NFS directory cookie combines the low 34 bits of the listed revision with a 28-bit position in that listing. */
const POSITIONS = 2n ** 28n;
const REVISIONS = 2 ** 34;
const SLASH = "/";
/**
 * The revision of a store that was never written to. It needs special cases, as a read at 0 returns the latest keys.
 */
const EMPTY_STORE = 0;

/** A read-only file system that presents keys as files (docs/guides/mount.md). */
export class StoreFiles implements FileSystem<StoreFile> {
  private readonly keys: Keys;
  private readonly times: FileTimes;
  private readonly view: StoreView;
  private readonly tag: number;
  private readonly values = new LruCache<bigint, Buffer>(16 * MIB, ({ length }) => length + ENTRY_BYTES);
  /** The last revision at which each file was seen to be current, by file id. Its `modRevision` may be compacted. */
  private readonly seenAt = new LruCache<bigint, number>(10_000);
  /** The key at which a directory listing resumes, by directory id and cookie. */
  private readonly marks = new LruCache<string, Mark & { readonly path: string }>(
    2 * MIB,
    ({ key, listed = [] }) => key.length * (1 + listed.length) + ENTRY_BYTES,
  );

  constructor(keys: Keys, view: StoreView) {
    this.keys = keys;
    this.times = new FileTimes(keys, view.hasTimes);
    this.view = view;
    this.tag = hash("sha256", view.identity, "buffer").readUInt32BE();
  }

  root(): Promise<StoreFile> {
    return this.directoryAt(ROOT);
  }

  async find(handle: Uint8Array): Promise<StoreFile> {
    const { hash: digits, length, ...target } = targetOf(handle, this.tag);
    const revision = target.at || this.view.revision;
    if (digits !== undefined) {
      const findPathAt = (at: number): Promise<string | undefined> =>
        this.keys.findByHash(digits, target.path, { revision: at }, (key) => [key, key.slice(0, length)]);
      // The key of an open file may have been deleted, so also search at the revision of its value.
      const path =
        (await findPathAt(revision)) ??
        (target.kind === Kind.VALUE ? await this.keys.atOrAfter(target.modRevision, findPathAt) : undefined);
      if (path === undefined) throw fileError("ESTALE");
      target.path = path;
    }
    if (target.kind !== Kind.VALUE) return this.directoryAt(target);
    const page = await this.keys.pageOfKey(target.path, revision).catch(ifTooLarge);
    const isCurrent = page?.entries[0]?.modRevision === target.modRevision;
    const file = await this.fileOf(target, target.modRevision);
    if (isCurrent) this.seenAt.set(file.id, page.revision);
    return file;
  }

  async lookup({ target, revision }: StoreFile, name: string): Promise<StoreFile> {
    const file = await (target.kind === Kind.PAST ? this.pastAt(name) : this.named(target, revision, name));
    if (file === undefined) throw fileError("ENOENT");
    if (file.type === "file") this.seenAt.set(file.id, revision);
    return file;
  }

  async parent({ target, revision }: StoreFile): Promise<StoreFile> {
    if (target.path !== "")
      return this.fileOf({ ...target, path: target.path.replace(/[^/]*\/$/, "") }, revision);
    return this.directoryAt(target.at === 0 ? ROOT : { ...ROOT, kind: Kind.PAST });
  }

  async *list(
    directory: StoreFile,
    after: bigint,
    expected: number,
  ): AsyncGenerator<DirectoryEntry<StoreFile>> {
    // List `.at`, the directory of past revisions, as empty, so that a recursive walk does not visit every revision.
    if (directory.target.kind === Kind.PAST) return;
    const age = after === 0n ? 0 : (directory.revision + REVISIONS - Number(after / POSITIONS)) % REVISIONS;
    if (age !== 0 && (age < 0 || age >= directory.revision)) throw fileError("EBADCOOKIE");
    if (directory.revision === EMPTY_STORE) return;
    let start: ListingStart = {
      revision: directory.revision - age,
      after: after % POSITIONS,
      mark: this.marks.get(`${directory.id} ${after}`),
    };
    let cookie = after;
    for (;;) {
      try {
        for await (const entry of this.listAt(directory, start, expected)) {
          cookie = entry.cookie;
          yield entry;
        }
        return;
      } catch (error) {
        ifCompacted(error);
        start = await this.resumeAfterCompaction(directory, cookie);
      }
    }
  }

  async read({ id, target }: StoreFile, offset: number, count: number): Promise<Uint8Array> {
    let value = this.values.get(id);
    if (value === undefined) {
      const entry = await this.keys.atOrAfter(this.seenAt.get(id) ?? target.modRevision, (revision) =>
        this.keys.entry(target.path, revision, true),
      );
      if (entry?.modRevision !== target.modRevision) throw fileError("ESTALE");
      // Cache a copy, because a small buffer can keep a larger, shared allocation alive.
      value = Buffer.from(new Uint8Array(entry.value).buffer);
      this.values.set(id, value);
    }
    return value.subarray(offset, offset + count);
  }

  private async named(level: HandleTarget, revision: number, name: string): Promise<StoreFile | undefined> {
    if (name === PAST_NAME && isRoot(level)) return this.fileOf({ ...ROOT, kind: Kind.PAST }, revision);
    if (revision === EMPTY_STORE) return undefined;
    if (name === VALUE_NAME) return this.ownValueOf(level, revision);
    const { text, hash: digits } = partOf(name);
    const partsOf = (path: string): string[] => [path.slice(level.path.length).replace(/\/$/, "")];
    const part =
      digits === undefined
        ? text
        : await this.keys.findByHash(digits, level.path + text, { revision, separator: SLASH }, partsOf);
    if (part === undefined || part.includes(SLASH) || nameOf(part, this.keys.hashOf) !== name)
      return undefined;
    const path = level.path + part;
    const reading = this.keys.entry(path, revision);
    const [isLevel] = await Promise.all([
      this.keys.hasLevel(path + SLASH, revision),
      reading.catch(ifTooLarge),
    ]);
    if (isLevel) return this.fileOf({ ...level, path: path + SLASH }, revision);
    const entry = await reading;
    return entry && this.childOf(level, entry, revision);
  }

  private async pastAt(name: string): Promise<StoreFile | undefined> {
    if (!/^[1-9]\d*$/.test(name) || !Number.isSafeInteger(Number(name))) return undefined;
    return this.directoryAt({ ...ROOT, at: Number(name) }).catch(ifCompacted);
  }

  /** Returns the `%value` file of a directory `a/`, which holds the value of the key `a`, if that key exists. */
  private async ownValueOf(level: HandleTarget, revision: number): Promise<StoreFile | undefined> {
    const entry = level.path === "" ? undefined : await this.keys.entry(level.path.slice(0, -1), revision);
    return entry && this.childOf(level, entry, revision);
  }

  /** Translates a cookie of a compacted revision into the position of the same key at the current revision. */
  private async resumeAfterCompaction({ id, target }: StoreFile, cookie: bigint): Promise<ListingStart> {
    const last = this.marks.get(`${id} ${cookie}`);
    const { revision } = await this.directoryAt(target);
    if (cookie % POSITIONS <= 1n) return { revision, after: cookie % POSITIONS };
    if (last === undefined) throw fileError("EBADCOOKIE");
    const hasMoved = await this.hasNameMovedAcross(target, last.path, last.listed, revision).catch(
      ifCompacted,
    );
    if (hasMoved === undefined) throw fileError("EAGAIN");
    if (hasMoved) throw fileError("EBADCOOKIE");
    let start: ListingStart = { revision, after: 1n };
    for (let from: Buffer | undefined = Buffer.alloc(0); from !== undefined;) {
      const page: KvEntryList | undefined = await this.keys
        .page(target.path, { revision, separator: SLASH, from })
        .catch(ifCompacted);
      if (page === undefined) throw fileError("EAGAIN");
      for (const { key } of page.entries) {
        if (key.compare(last.key) > 0) return start;
        start = { revision, after: start.after + 1n, mark: { key, listed: last.listed } };
      }
      from = page.next;
    }
    return start;
  }

  /**
   * Checks whether continuing after `path` could repeat or omit a name. The file `a` sorts before `a-1`, but the
   * directory `a/` sorts after it, so a name moves when it changes from one to the other.
   */
  private async hasNameMovedAcross(
    directory: HandleTarget,
    path: string,
    listed: Mark["listed"],
    revision: number,
  ): Promise<boolean> {
    for (let end = directory.path.length; end <= path.length; end++) {
      const stem = path.slice(0, end);
      if (stem + SLASH <= path || stem.includes(SLASH, directory.path.length)) continue;
      const wasListed = listed?.includes(stem);
      if (await this.keys.hasLevel(stem + SLASH, revision)) {
        if (wasListed !== false) return true;
      } else if (!wasListed && (await this.keys.entry(stem, revision)) !== undefined) return true;
    }
    return false;
  }

  /** Lists a directory at one revision. Position 1 is reserved for its `%value` file, and its children follow. */
  private async *listAt(
    { id, target }: StoreFile,
    { revision, after, mark }: ListingStart,
    limit: number,
  ): AsyncGenerator<DirectoryEntry<StoreFile>> {
    const cookieAt = (position: bigint): bigint => BigInt(revision % REVISIONS) * POSITIONS + position;
    const own = after === 0n ? await this.ownValueOf(target, revision) : undefined;
    if (own !== undefined) yield { name: VALUE_NAME, cookie: cookieAt(1n), file: own };
    let listed: Mark["listed"] = after <= 1n ? [] : mark?.listed;
    let position = mark === undefined ? 1n : after - 1n;
    for (let from: Buffer | undefined = mark?.key ?? Buffer.alloc(0); from !== undefined;) {
      // Read full-size pages if many entries must be skipped to reach the READDIR cookie, as after a restart.
      const most = after - position > limit ? {} : { limit: limit + 2 };
      const { entries, next } = await this.keys.page(target.path, {
        revision,
        separator: SLASH,
        from,
        ...most,
      });
      const values = entries.filter(({ isLevel }, at) => !isLevel && position + BigInt(at) >= after);
      await this.times.load(values.map((entry) => ({ ...entry, path: this.keys.pathOf(entry) })));
      const paths = new Set(entries.map((entry) => this.keys.pathOf(entry)));
      const last = [...paths].at(-1)!;
      for (const entry of entries) {
        if (++position <= after) continue;
        const path = this.keys.pathOf(entry);
        const cookie = cookieAt(position);
        // Skip the file `a` if there is also a directory `a/`. Query the store if that directory would be on a later
        // page.
        const level = path + SLASH;
        if (
          !entry.isLevel &&
          (level > last && next ? await this.keys.hasLevel(level, revision) : paths.has(level))
        )
          continue;
        listed = listed?.filter((earlier) => earlier + SLASH > path).concat(entry.isLevel ? [] : [path]);
        this.marks.set(`${id} ${cookie}`, { key: entry.key, path, listed });
        const name = nameOf(path.slice(target.path.length, entry.isLevel ? -1 : undefined), this.keys.hashOf);
        yield { name, cookie, file: await this.childOf(target, entry, revision) };
      }
      from = next;
    }
  }

  /** Returns a directory. Its mtime changes with the store's revision, so NFS clients cache its names until any key changes. */
  private async directoryAt(target: HandleTarget): Promise<StoreFile> {
    return this.fileOf(target, await this.keys.resolve(target.at || this.view.revision));
  }

  private childOf({ at }: HandleTarget, entry: KvEntry, revision: number): Promise<StoreFile> {
    const { isLevel, modRevision, size } = entry;
    const target = {
      kind: isLevel ? Kind.LEVEL : Kind.VALUE,
      at,
      path: this.keys.pathOf(entry),
      modRevision,
      size,
    };
    return this.fileOf(target, isLevel ? revision : modRevision);
  }

  private async fileOf(target: HandleTarget, revision: number): Promise<StoreFile> {
    const handle = handleOf(target, this.tag, this.keys.hashOf);
    const { uid, gid, mode } = this.view;
    const isValue = target.kind === Kind.VALUE;
    const timeNs = await (isValue ? this.times.ofFile(target) : this.times.ofDirectory(revision));
    return {
      handle,
      id: BigInt(`0x${hash("sha256", handle).slice(0, 16)}`),
      type: isValue ? "file" : "directory",
      mode: isValue ? mode : mode | (mode >> 2),
      // An outdated value keeps its link, because Linux fails `fstat` with ESTALE on an open file that has none.
      links: 1,
      uid,
      gid,
      size: target.size,
      atimeNs: timeNs,
      mtimeNs: timeNs,
      // Vary the root's ctime with the mounted cluster, prefix and revision. The root's handle is always the same, so
      // only a new ctime makes Linux drop a listing that it cached for an earlier `kv_client mount`.
      ctimeNs: isRoot(target) ? timeNs + BigInt(this.tag) : timeNs,
      target,
      revision,
    };
  }
}
