import assert from "node:assert/strict";
import { MountV3Client } from "../../src/nfs/gen/mount.ts";
import {
  Createmode3,
  type Entryplus3,
  type Fattr3,
  Nfsstat3,
  NfsV3Client,
  type Sattr3,
  StableHow,
  TimeHow,
} from "../../src/nfs/gen/nfs.ts";
import { type FileSystem, type NfsServerOptions, serveNfs } from "../../src/nfs/index.ts";
import { authSys, RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";

/** Only on Linux can a server see that a local connection comes from its own user, and admit it by default. */
export const ADMIT_TESTS: NfsServerOptions =
  process.platform === "linux" ? {} : { admit: () => true, squash: "none" };

const KEEP = { setIt: TimeHow.DONT_CHANGE };
export const cookieverf: Uint8Array = new Uint8Array(8);

export function sattr(changes: Partial<Sattr3> = {}): Sattr3 {
  return { mode: null, uid: null, gid: null, size: null, atime: KEEP, mtime: KEEP, ...changes };
}

/** `OK`, `NOENT` and so on. */
export async function statusOf(call: Promise<{ readonly status: Nfsstat3 }>): Promise<string> {
  const { status } = await call;
  return Object.entries(Nfsstat3)
    .find(([, number]) => number === status)![0]
    .replace(/^NFS3(ERR)?_/, "");
}

export async function resok<Resok>(
  call: Promise<{ readonly status: Nfsstat3 } | { readonly status: Nfsstat3; readonly resok: Resok }>,
): Promise<Resok> {
  assert.equal(await statusOf(call), "OK");
  return ((await call) as { resok: Resok }).resok;
}

/** Serves a file system while `body` runs. The function `as` connects as the given user. */
export async function withNfs(
  files: FileSystem,
  options: NfsServerOptions,
  body: (as: (uid: number) => NfsCaller) => Promise<void>,
): Promise<void> {
  const server = await serveNfs(files, { ...ADMIT_TESTS, ...options });
  const callers: NfsCaller[] = [];
  try {
    await body((uid) => {
      callers.push(new NfsCaller(server.port, uid));
      return callers.at(-1)!;
    });
  } finally {
    for (const { connection } of callers) connection.close();
    await server.close();
  }
}

/** Calls a server procedure by procedure, as root unless told otherwise. */
export class NfsCaller extends NfsV3Client {
  readonly connection: RpcClient;

  constructor(port: number, uid: number = 0, host: string = "127.0.0.1") {
    const credential = authSys({ uid, gid: uid, gids: [] });
    const connection = new RpcClient(tcpTransport({ host, port }), {
      credential,
      timeoutMs: 60_000,
    });
    super(connection);
    this.connection = connection;
  }

  async root(): Promise<Uint8Array> {
    const mounted = await new MountV3Client(this.connection).mnt("/");
    assert.ok("mountinfo" in mounted);
    return mounted.mountinfo.fhandle;
  }

  async at(path: string): Promise<Uint8Array> {
    let dir = await this.root();
    for (const name of path.split("/")) dir = (await resok(this.lookup({ dir, name }))).object;
    return dir;
  }

  async stat(file: Uint8Array): Promise<Fattr3> {
    const result = await this.getattr(file);
    assert.ok("attributes" in result);
    return result.attributes;
  }

  async isGranted(object: Uint8Array, access: number): Promise<boolean> {
    return (await resok(this.access({ object, access }))).access === access;
  }

  async file(dir: Uint8Array, name: string, text: string = "", mode: number = 0o644): Promise<Uint8Array> {
    const how = { mode: Createmode3.GUARDED, attributes: sattr({ mode }) };
    const file = (await resok(this.create({ where: { dir, name }, how }))).object!;
    await resok(this.put(file, text));
    return file;
  }

  put(file: Uint8Array, text: string, offset: bigint = 0n): ReturnType<NfsV3Client["write"]> {
    return this.write({
      file,
      offset,
      count: text.length,
      stable: StableHow.UNSTABLE,
      data: Buffer.from(text),
    });
  }

  async directory(dir: Uint8Array, name: string, mode: number = 0o755): Promise<Uint8Array> {
    return (await resok(this.mkdir({ where: { dir, name }, attributes: sattr({ mode }) }))).object!;
  }

  async text(file: Uint8Array, offset: bigint = 0n): Promise<string> {
    return Buffer.from((await resok(this.read({ file, offset, count: 2 ** 32 - 1 }))).data).toString();
  }

  async page(
    dir: Uint8Array,
    cookie: bigint,
    maxcount: number,
  ): Promise<{ entries: Entryplus3[]; eof: boolean }> {
    const { entries: first, eof } = await resok(
      this.readdirplus({ dir, cookie, cookieverf, dircount: maxcount, maxcount }),
    );
    const entries: Entryplus3[] = [];
    for (let entry = first; entry !== null; entry = entry.nextentry) entries.push(entry);
    return { entries, eof };
  }

  /** All but `.` and `..`, a few at a time. */
  async *entries(dir: Uint8Array, after: bigint = 2n): AsyncGenerator<Entryplus3> {
    for (let cookie = after; ;) {
      const { entries, eof } = await this.page(dir, cookie, 1_500);
      yield* entries;
      if (eof) return;
      cookie = entries.at(-1)!.cookie;
    }
  }

  async names(dir: Uint8Array, after?: bigint): Promise<string[]> {
    const names: string[] = [];
    for await (const { name } of this.entries(dir, after)) names.push(name);
    return names.sort();
  }
}
