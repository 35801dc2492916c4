/** Uses `sundial-kv/nfs`. */
import assert from "node:assert/strict";
import { constants, promises } from "node:fs";
import { join } from "node:path";
import {
  blockingFs,
  type DirectoryEntry,
  type FileChanges,
  type FileInfo,
  type FileSystem,
  type FileType,
  type FileWriter,
  fileError,
  fromPromises,
  mountNfs,
  type NewFile,
  type NfsMount,
  type NfsMountOptions,
  type NfsServer,
  type NfsServerOptions,
  type PromisesFile,
  type PromisesFs,
  type PromisesStats,
  type Space,
  serveNfs,
} from "sundial-kv/nfs";

/** Compiled but not run, because mounting needs root. */
export function mount(files: FileSystem, directory: string, options: NfsMountOptions): Promise<NfsMount> {
  return mountNfs(files, directory, options);
}

export async function useNfs(): Promise<void> {
  const directory = await promises.mkdtemp(join(import.meta.dirname, "served-"));
  const files: FileSystem = await fromPromises(promises, directory);
  const writer: FileWriter = files.writer!;
  const plain: NewFile = { type: "file", mode: 0o644 };
  const file: FileInfo = await writer.create(await files.root(), "hello", plain);
  await writer.write(file, 0, Buffer.from("Hello World"), true);
  const truncation: FileChanges = { size: 5 };
  await writer.change(file, truncation);

  const entries: DirectoryEntry[] = [];
  for await (const entry of files.list(await files.root(), 0n, 10)) entries.push(entry);
  const type: FileType | undefined = entries.find(({ name }) => name === "hello")?.file.type;
  assert.equal(type, "file");
  const space: Space = await files.space!();
  assert.ok(space.bytes > 0);

  const fs: PromisesFs = blockingFs;
  const opened: PromisesFile = await fs.open(join(directory, "hello"), constants.O_RDONLY);
  const stats: PromisesStats = await opened.stat({ bigint: true });
  assert.equal(Number(stats.size), 5);
  await opened.close();
  assert.equal((fileError("ENOENT") as NodeJS.ErrnoException).code, "ENOENT");

  const options: NfsServerOptions = { host: "127.0.0.1", port: 0 };
  const server: NfsServer = await serveNfs(files, options);
  assert.ok(server.port > 0);
  await server.close();
}
