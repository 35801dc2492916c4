import { promises } from "node:fs";
import { callInThread, usesFileThreads } from "./file-threads.ts";
import type { Path, PromisesFile, PromisesFs } from "./promises-fs.ts";

/** Moves the methods that `fs` shares with `fs.promises` to the server's own threads, once those are enabled. */
export function withFileThreads(fs: PromisesFs): PromisesFs {
  return new Proxy({} as PromisesFs, {
    get(_target, name: keyof PromisesFs) {
      if (!usesFileThreads() || fs[name] !== promises[name]) return fs[name]?.bind(fs);
      return name === "open" ? open : (...args: unknown[]) => callInThread(name, ...args);
    },
  });
}

async function open(path: Path, flags: number, mode?: number): Promise<PromisesFile> {
  const fd = await callInThread<number>("open", path, flags, mode);
  return {
    stat: (options) => callInThread("fstat", fd, options),
    async read(buffer, offset, length, position) {
      const data = await callInThread<Uint8Array>("read", fd, length, position);
      buffer.set(data, offset);
      return { bytesRead: data.length };
    },
    write: async (...args) => ({ bytesWritten: await callInThread<number>("write", fd, ...args) }),
    truncate: (length) => callInThread("ftruncate", fd, length),
    sync: () => callInThread("fsync", fd),
    close: () => callInThread("close", fd),
  };
}
