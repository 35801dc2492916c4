import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { debounced } from "../../../src/cli/kv-client/job/debounce.ts";
import { eventually } from "../../support/eventually.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { withStoppedTime } from "../../support/stopped-time.ts";
import { turns, until } from "../../support/until.ts";

/** Debounces by 100 ms, and records each merged batch as "position: number of changes". */
function debouncer() {
  const source = new PassThrough({ objectMode: true });
  const delivered: string[] = [];
  const consume = async (): Promise<void> => {
    for await (const { position, changes } of debounced(source[Symbol.asyncIterator](), 100))
      delivered.push(`${position}: ${changes.length}`);
  };
  consume().catch((error: Error) => delivered.push(error.message));
  const send = (revision: number, kind = "changes", value = Buffer.alloc(1)): Promise<void> => {
    source.write({
      kind,
      revision,
      position: `p${revision}`,
      changes: kind === "changes" ? [{ key: Buffer.from("k"), value }] : [],
    });
    return turns();
  };
  return { source, delivered, send };
}

test("each change restarts the quiet period, and progress reports do not", () =>
  withStoppedTime(async (pass) => {
    const { delivered, send } = debouncer();
    await send(1);
    pass(99);
    await send(2);
    pass(99);
    await send(3, "progress");
    assert.equal(delivered, []);
    pass(1);
    await turns();
    await send(4);
    pass(100);
    await turns();
    assert.equal(delivered, ["p2: 2", "p4: 1"]);
  }));

test("changes that never pause are delivered after ten periods", () =>
  withStoppedTime(async (pass) => {
    const { delivered, send } = debouncer();
    for (let revision = 1; revision <= 25; revision++) {
      await send(revision);
      pass(50);
    }
    assert.equal(delivered, ["p20: 20"]);
  }));

test("a burst is delivered early when it is large, and before an error", () =>
  withStoppedTime(async () => {
    const { source, delivered, send } = debouncer();
    const value = Buffer.alloc(1 << 20);
    for (let revision = 1; revision <= 33; revision++) await send(revision, "changes", value);
    source.destroy(new Error("compacted"));
    await until(() => delivered.includes("compacted"), "the error arrives");
    assert.equal(delivered, ["p32: 32", "p33: 1", "compacted"]);
  }));

test("watch --debounce runs its command once, with all changes of a burst", () =>
  withLocalServer(async (server) => {
    for (const value of ["a", "b", "c"]) await server.kv.put("k", value);
    const file = join(scratchDirectory(), "input");
    const job = ["sh", "-c", '{ cat; echo $SUNDIAL_REVISION; } >> "$0"; touch "$0.done"', file];
    const interrupt = eventually("the command has run", () => existsSync(`${file}.done`) || undefined);
    await runKvClient(server, ["watch", "k", "--from=1", "--debounce=500ms", "--", ...job], {
      interrupt: interrupt.then(() => {}),
    });
    assert.is(readFileSync(file, "utf8"), "put\t1\tk\ta\nput\t2\tk\tb\nput\t3\tk\tc\n3\n");
    assert.is((await runKvClient(server, ["watch", "k", "--debounce=1s"])).exitCode, 2);
  }));

test.run();
