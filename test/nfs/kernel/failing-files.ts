import { memfs } from "memfs";
import { Nfsstat3 } from "../../../src/nfs/gen/nfs.ts";
import { type FileInfo, type FileSystem, fileError, fromPromises } from "../../../src/nfs/index.ts";

/** An error code for every status, except for the status that makes the client retry. */
export const ERROR_CODES: readonly string[] = Object.keys(Nfsstat3)
  .filter((name) => name !== "NFS3_OK" && name !== "NFS3ERR_JUKEBOX")
  .map((name) => name.replace("NFS3ERR_", "E"));

/** Has the paths `CODE/list`, `CODE/read`, `CODE/write` and `CODE/sync`, on which that operation fails with that code. */
export async function failingFiles(): Promise<FileSystem> {
  const paths = ERROR_CODES.flatMap((code) =>
    ["list/file", "read", "write", "sync"].map((name) => `/${code}/${name}`),
  );
  const files = await fromPromises(
    memfs(Object.fromEntries(paths.map((path) => [path, "text"]))).fs.promises,
    "/",
  );
  const failAt = (file: FileInfo, operation: string): void => {
    const [, code, name] = (file as FileInfo & { path: string }).path.split("/");
    if (name === operation) throw fileError(code!);
  };
  return {
    ...files,
    async *list(directory, after, expected) {
      // The first page succeeds, because the kernel treats errors in later pages differently.
      if (after > 0n) failAt(directory, "list");
      const file = await files.lookup(directory, "file");
      for (let i = 1; i <= expected; i++) yield { name: String(i).padEnd(255, "x"), cookie: BigInt(i), file };
    },
    async read(file, offset, count) {
      failAt(file, "read");
      return files.read(file, offset, count);
    },
    writer: {
      ...files.writer!,
      async write(file, _offset, _data, isDurable) {
        failAt(file, "write");
        if (isDurable) failAt(file, "sync");
      },
      sync: async (file) => failAt(file, "sync"),
    },
  };
}
