/** A process that uses its own mount can occupy every thread of libuv's pool. */
import { execFileSync } from "node:child_process";
import { closeSync, openSync, promises } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { enableFileThreads } from "../../src/nfs/adapter/file-threads.ts";
import { blockingFs, fromPromises } from "../../src/nfs/index.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { resok, statusOf, withNfs } from "./support.ts";

for (const [name, fs] of Object.entries({ promises, blockingFs }))
  test(`${name} serves local files while the thread pool is full`, async () => {
    const files = await fromPromises(fs, scratchDirectory());
    const fifo = join(scratchDirectory(), "fifo");
    execFileSync("mkfifo", [fifo]);
    enableFileThreads();
    await withNfs(files, {}, async (as) => {
      const nfs = as(0);
      const dir = await nfs.root();
      const length = Number(process.env["UV_THREADPOOL_SIZE"] ?? 4);
      const readers = Array.from({ length }, () => promises.open(fifo, "r"));
      try {
        const file = await nfs.file(dir, "file", "text", 0o666);
        const texts = await Promise.all(Array.from({ length: 8 }, () => nfs.text(file, 1n)));
        assert.equal(texts, Array(8).fill("ext"));
        assert.equal(await nfs.names(dir), ["file"]);
        assert.is(await statusOf(nfs.lookup({ dir, name: "missing" })), "NOENT");
        assert.ok((await resok(nfs.fsstat(dir))).tbytes > 0n);
      } finally {
        const writer = openSync(fifo, "r+");
        for (const reader of await Promise.all(readers)) await reader.close();
        closeSync(writer);
      }
    });
  });

test.run();
