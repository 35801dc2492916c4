import { basename } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { StableHow } from "../../src/nfs/gen/nfs.ts";
import {
  blockingFs,
  type FileSystem,
  fileError,
  fromPromises,
  type PromisesFs,
} from "../../src/nfs/index.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { resok, sattr, statusOf, withNfs } from "./support.ts";

/** Calls `onSync` with a file's name instead of syncing the file. */
function observed(onSync: (name: string) => unknown, sync?: boolean): Promise<FileSystem> {
  const open: PromisesFs["open"] = async (path, ...args) => ({
    ...(await blockingFs.open(path, ...args)),
    sync: async () => void onSync(basename(String(path))),
  });
  return fromPromises({ ...blockingFs, open }, scratchDirectory(), { sync });
}

for (const sync of [undefined, false])
  test(
    sync === false ? "sync: false skips every sync" : "every change is synced before its reply",
    async () => {
      const synced = new Set<string>();
      await withNfs(await observed((name) => synced.add(name), sync), {}, async (as) => {
        const nfs = as(0);
        const expectSyncs = async <Result>(names: string[], call: Promise<Result>): Promise<Result> => {
          synced.clear();
          const result = await call;
          assert.equal([...synced].sort(), sync === false ? [] : names);
          return result;
        };
        const a = await nfs.directory(await nfs.root(), "a");
        const b = await expectSyncs(["a", "b"], nfs.directory(a, "b"));
        const file = await expectSyncs(["b", "f"], nfs.file(b, "f"));
        const data = Buffer.from("x");
        await expectSyncs([], nfs.put(file, "unstable"));
        await expectSyncs(["f"], nfs.commit({ file, offset: 0n, count: 0 }));
        await expectSyncs(
          ["f"],
          nfs.write({ file, offset: 0n, count: 1, stable: StableHow.DATA_SYNC, data }),
        );
        for (const changes of [{ size: 0n }, { mode: 0 }])
          await expectSyncs(["f"], nfs.setattr({ object: file, newAttributes: sattr(changes), guard: null }));
        await expectSyncs(["a", "b"], nfs.rename({ from: { dir: b, name: "f" }, to: { dir: a, name: "f" } }));
        await expectSyncs(["a", "hard"], nfs.link({ file, where: { dir: a, name: "hard" } }));
        await expectSyncs(
          ["a"],
          nfs.symlink({ where: { dir: a, name: "soft" }, attributes: sattr(), data: "f" }),
        );
        await expectSyncs(["a"], nfs.remove({ dir: a, name: "f" }));
        await expectSyncs(["a"], nfs.rmdir({ dir: a, name: "b" }));
      });
    },
  );

test("a failed sync fails the call, and makes clients resend their uncommitted writes", async () => {
  const failures: string[] = [];
  const reported: unknown[] = [];
  const files = await observed(() => {
    if (failures.length > 0) throw fileError(failures.pop()!);
  });
  await withNfs(files, { onError: (error) => reported.push(error) }, async (as) => {
    const nfs = as(0);
    const dir = await nfs.root();
    const range = { file: await nfs.file(dir, "f"), offset: 0n, count: 0 };
    const { verf } = await resok(nfs.put(range.file, "text"));
    failures.push("ENOSPC");
    assert.is(await statusOf(nfs.commit(range)), "NOSPC");
    assert.not.equal((await resok(nfs.commit(range))).verf, verf);
    failures.push("EMFILE");
    assert.is(await statusOf(nfs.remove({ dir, name: "f" })), "IO");
    assert.is(reported.length, 1);
  });
});

test.run();
