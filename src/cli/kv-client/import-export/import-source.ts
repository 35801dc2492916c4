import { randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { CommandIo } from "../command-io.ts";
import { type InputPair, pairsOfFile } from "./pair-file.ts";
import { canBeFile, pairsOfTree } from "./tree.ts";

/** The input of an import, which can be read twice. Reading throws LineError, and the system's errors. */
export interface ImportSource {
  /** It came through a pipe, whose writer may have ended early. */
  readonly isPiped: boolean;
  /** @param mayBeEmpty  see `pairsOfFile` */
  read(mayBeEmpty: boolean): AsyncIterable<readonly InputPair[]>;
  /** Whether it could hold a key that has this after the prefix. */
  canHave(rest: Buffer): boolean;
  close(): Promise<void>;
}

const CHUNK_BYTES = 1 << 16;

/**
 * @param path  undefined: standard input
 * @param prefix  what a directory stands for
 */
export async function openSource(
  io: CommandIo,
  path: string | undefined,
  prefix: Uint8Array,
): Promise<ImportSource> {
  if (path === undefined) return fileSource(await spooled(io.stdin()), true);
  const file = await open(path);
  const stats = await file.stat();
  if (stats.isFile()) return fileSource(file, false);
  if (!stats.isDirectory()) return fileSource(await spooled(file.createReadStream()), true);
  await file.close();
  async function* read(): AsyncGenerator<InputPair[]> {
    for (const pair of pairsOfTree(Buffer.from(path!), Buffer.from(prefix))) yield [pair];
  }
  return { isPiped: false, read, canHave: (rest) => canBeFile(path, rest), close: async () => {} };
}

function fileSource(file: FileHandle, isPiped: boolean): ImportSource {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let at = 0; ; ) {
      const { bytesRead } = await file.read(buffer, 0, CHUNK_BYTES, at);
      if (bytesRead === 0) return;
      at += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }
  return {
    isPiped,
    read: (mayBeEmpty) => pairsOfFile(chunks(), mayBeEmpty),
    canHave: () => true,
    close: () => file.close(),
  };
}

/** A temporary file without a name, so nothing is left however the process ends. */
async function spooled(input: AsyncIterable<Uint8Array>): Promise<FileHandle> {
  const path = join(tmpdir(), `kv_client-${randomUUID()}`);
  const file = await open(path, "wx+", 0o600);
  await unlink(path);
  for await (const chunk of input) await file.appendFile(chunk);
  return file;
}
