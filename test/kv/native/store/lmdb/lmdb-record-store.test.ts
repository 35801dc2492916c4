import { chmod, mkdtemp, open, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { constants, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CheckpointError, StoreDamagedError } from "../../../../../src/kv/native/store/format/errors.ts";
import { metaItemCodec } from "../../../../../src/kv/native/store/format/meta-item.ts";
import { loadLmdb } from "../../../../../src/kv/native/store/lmdb/lmdb-library.ts";
import { LmdbRecordStore } from "../../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { KvServerError } from "../../../../../src/kv/platform/server-error.ts";
import { unseal } from "../../../../../src/kv/record-format/record-codec.ts";
import { failureOf, failureOfClass } from "../../../../support/failure.ts";
import { deleteKey } from "../../../../support/store-calls.ts";
import { bytes, contentOf, readable, text } from "../store-model.ts";

const POSITION = { logId: 3, appliedIndex: 5, appliedTerm: 2, logTimeMs: 77 };

/** Runs `use` with the path of a store in a directory of its own, which is removed. */
async function withPath(use: (path: string) => Promise<void>): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "sundial-store-"));
  try {
    await use(join(directory, "store.mdb"));
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** Opens the store at `path`, and closes it whatever happens. */
async function withStore(
  path: string,
  use: (store: MvccStore, records: LmdbRecordStore) => Promise<void>,
): Promise<void> {
  const records = await LmdbRecordStore.open(path);
  try {
    await use(MvccStore.open(records), records);
  } finally {
    await records.close();
  }
}

function fill(store: MvccStore, count: number): void {
  for (let at = 0; at < count; at++)
    store.put(bytes(`key ${at % 700}`), bytes(`value ${at} ${"x".repeat(at % 50)}`));
}

test("what a checkpoint wrote is there after it was opened again, at all revisions", () =>
  withPath(async (path) => {
    let expected: unknown;
    let hash = 0;
    const revisions = [1, 500, 4000, 4001, 9000];
    await withStore(path, async (store) => {
      fill(store, 9000);
      expected = contentOf(store, revisions);
      hash = store.hash;
      await store.checkpoint(POSITION, [{ id: bytes("\x00\xff"), state: bytes("state") }]);
      assert.equal(contentOf(store, revisions), expected, "read from LMDB by the store that wrote it");
    });
    await withStore(path, async (store) => {
      assert.equal(store.recovered, POSITION);
      assert.equal(
        store.recoveredStateItems.map(({ id, state }) => [text(id), text(state)]),
        [["\x00\xff", "state"]],
      );
      assert.is(store.hash, hash);
      assert.equal(contentOf(store, revisions), expected);
    });
  }));

test("checkpoint after checkpoint, with removals and large values, the store stays the same", () =>
  withPath(async (path) => {
    const large = "y".repeat(1_000_000);
    await withStore(path, async (store) => {
      for (let round = 0; round < 5; round++) {
        store.put(bytes("large"), bytes(large));
        fill(store, 300);
        deleteKey(store, bytes("key 7"));
        await store.checkpoint(POSITION, []);
      }
    });
    await withStore(path, async (store) => {
      assert.is(store.revision, 5 * 302);
      assert.is(readable(store.get(bytes("large")))?.value, large);
      assert.is(store.get(bytes("key 7")), undefined);
      assert.is(readable(store.get(bytes("key 8")))?.keyVersion, 5);
    });
  }));

test("a value that was read stays as it was when others are read", () =>
  withPath(async (path) => {
    await withStore(path, async (store) => {
      fill(store, 500);
      await store.checkpoint(POSITION, []);
      const pairs = Array.from({ length: 500 }, (_, at) => store.get(bytes(`key ${at}`))!);
      for (const [at, pair] of pairs.entries()) assert.match(text(pair.value), new RegExp(`^value ${at} `));
    });
  }));

test("thousands of state items change, and go, with one checkpoint", () =>
  withPath(async (path) => {
    const changes = (state: (at: number) => string | null) =>
      Array.from({ length: 2500 }, (_, at) => {
        const value = state(at);
        return { id: bytes(`session ${at}`), state: value === null ? null : bytes(value) };
      });
    await withStore(path, async (store) => {
      await store.checkpoint(
        POSITION,
        changes((at) => `first ${at}`),
      );
      await store.checkpoint(
        POSITION,
        changes((at) => (at % 2 === 0 ? null : `second ${at}`)),
      );
    });
    await withStore(path, async (store) => {
      assert.is(store.recoveredStateItems.length, 1250);
      for (const { id, state } of store.recoveredStateItems) {
        assert.is(text(state), `second ${text(id).slice("session ".length)}`);
      }
    });
  }));

test("state items of a checkpoint that could not be moved at once are not lost by the next one", () =>
  withPath(async (path) => {
    await withStore(path, async (store, records) => {
      Object.assign(records, { applyStagedStateItems: () => Promise.reject(new Error("no room")) });
      await store.checkpoint(POSITION, [{ id: bytes("s"), state: bytes("one") }]);
      Reflect.deleteProperty(records, "applyStagedStateItems");
      await store.checkpoint(POSITION, [{ id: bytes("t"), state: bytes("one") }]);
    });
    await withStore(path, async (store) => {
      assert.equal(
        store.recoveredStateItems.map(({ id }) => text(id)),
        ["s", "t"],
      );
    });
  }));

test("a checkpoint is not begun when the disk has no room for it; it works when there is", () =>
  withPath(async (path) => {
    let free = 1000;
    const records = await LmdbRecordStore.open(path, async () => free);
    try {
      const store = MvccStore.open(records);
      fill(store, 100);
      const error = await failureOfClass(CheckpointError, store.checkpoint(POSITION, []));
      assert.is(error.code, "ENOSPC");
      assert.match(error.message, /a checkpoint needs \d+ bytes.* 1000 /);
      assert.is(store.uncheckpointedBytes > 0, true);
      free = 1e9;
      await store.checkpoint(POSITION, []);
      assert.is(store.uncheckpointedBytes, 0);
    } finally {
      await records.close();
    }
    await withStore(path, async (store) => assert.is(store.revision, 100));
  }));

test("a checkpoint that records a compaction may use the last of the disk space", () =>
  withPath(async (path) => {
    const records = await LmdbRecordStore.open(path, async () => 2 << 20);
    try {
      const store = MvccStore.open(records);
      fill(store, 1000);
      await failureOfClass(CheckpointError, store.checkpoint(POSITION, []));
      store.compact(1000);
      await store.checkpoint(POSITION, []);
      assert.is(store.savedRevision, 1000);
    } finally {
      await records.close();
    }
  }));

test("on a full disk, a checkpoint uses the pages of removed records", () =>
  withPath(async (path) => {
    let free = 1e9;
    const records = await LmdbRecordStore.open(path, async () => free);
    try {
      const store = MvccStore.open(records);
      await store.checkpoint(POSITION, []);
      await records.stage([{ revision: 1, item: Buffer.alloc(4 << 20) }]);
      await records.unstage(0);
      free = 0;
      const before = await stat(path);
      store.put(bytes("key"), Buffer.alloc(1_000_000));
      await store.checkpoint(POSITION, []);
      assert.ok((await stat(path)).size < before.size + 1_000_000);
    } finally {
      await records.close();
    }
  }));

test("on a nearly full disk, large records fill short gaps, and free them again", () =>
  withPath(async (path) => {
    let free = 1e9;
    const itemOf = (revision: number, length: number) => ({
      revision,
      item: Buffer.alloc(length, `record ${revision} `),
    });
    const revisions = (first: number, count: number, step = 1) =>
      Array.from({ length: count }, (_, at) => first + at * step);
    const remove = (removed: number[]) =>
      records.commit({
        firstRevision: 1,
        lastRevision: 0,
        recordBytes: 0,
        recordAt: () => bytes("unused"),
        stateItems: new Map(),
        removed,
        meta: bytes("meta"),
      });
    const large = revisions(301, 10).map((revision) => itemOf(revision, 1_000_000 - revision));
    const requireLarge = () => {
      const scanned: Buffer[] = [];
      records.scan(301, 400, (_, item) => scanned.push(Buffer.from(item)) > 0);
      assert.is(scanned.length, large.length);
      large.forEach(({ revision, item }, at) => {
        for (const read of [records.record(revision), records.view(revision), scanned[at]])
          assert.ok(item.equals(read!), `revision ${revision}`);
      });
    };

    let records = await LmdbRecordStore.open(path, async () => free);
    try {
      await records.stage(revisions(1, 300).map((revision) => itemOf(revision, 100_000)));
      await remove(revisions(1, 150, 2));
      // LMDB reuses pages only after one more commit.
      await remove([]);
      const { size } = await stat(path);
      const gapBytes = records.reusableBytes;
      free = 20 << 20;
      await records.stage(large);
      requireLarge();
      assert.ok((await stat(path)).size < size + 500_000, "the file has hardly grown");

      // A retried write replaces the pieces, with a shorter record or a whole one.
      large[0] = itemOf(301, 10_000);
      await records.stage([large[0]]);
      free = 1e9;
      large[1] = itemOf(302, 50_000);
      await records.stage([large[1]]);
      await records.close();
      records = await LmdbRecordStore.open(path);
      requireLarge();

      // Earlier releases read only the first meta key, and must find a format that they refuse.
      const firstMeta = () => Reflect.get(records, "file").meta.getBinary(Buffer.from([1]));
      await remove([301, 302, 303]);
      assert.throws(() => unseal(metaItemCodec, firstMeta()), /the store has format 5/);
      assert.is(text(records.meta()!), "meta");
      await records.unstage(300);
      assert.is(records.record(304), undefined);
      assert.ok(records.reusableBytes > gapBytes - 100_000, "no piece is left");
      await remove([]);
      assert.is(text(firstMeta()), "meta");
    } finally {
      await records.close();
    }
  }));

/** Returns a function that throws an error with these fields. */
function failing(fields: object): () => never {
  return () => {
    throw Object.assign(new Error("injected"), fields);
  };
}

test("shrinking can be retried if LMDB lacks inodes or file descriptors for the copy", () =>
  withPath((path) =>
    withStore(path, async (_store, records) => {
      for (const code of [constants.errno.ENOSPC, constants.errno.EMFILE]) {
        Object.assign(records, { lmdb: { open: failing({ code }) } });
        assert.is((await failureOfClass(CheckpointError, records.beginCopy())).code, "ENOSPC");
      }
    }),
  ));

test("an I/O error from LMDB counts as a full disk only if a quota is exhausted", () =>
  withPath((path) =>
    withStore(path, async (store, records) => {
      const failureCode = async (): Promise<string> =>
        (await failureOfClass(CheckpointError, store.checkpoint(POSITION, []))).code;
      Object.assign(records, { transaction: failing({ code: constants.errno.EIO }) });
      fill(store, 1);
      const handle = await open(dirname(path));
      await handle.close();
      const prototype = Object.getPrototypeOf(handle);
      const { appendFile } = prototype;
      try {
        prototype.appendFile = failing({ errno: -constants.errno.EDQUOT });
        assert.is(await failureCode(), "ENOSPC");
      } finally {
        prototype.appendFile = appendFile;
      }
      assert.is(await failureCode(), "EIO");
      assert.equal((await readdir(dirname(path))).sort(), ["store.mdb", "store.mdb-lock"]);
    }),
  ));

/** Flips one bit of the file at the last place where `pattern` lies. */
async function damageFile(path: string, pattern: string): Promise<void> {
  const at = (await readFile(path)).lastIndexOf(pattern);
  assert.ok(at > 0);
  const file = await open(path, "r+");
  try {
    await file.write(Buffer.from([pattern.charCodeAt(0) ^ 1]), 0, 1, at);
  } finally {
    await file.close();
  }
}

test("a bit that flips in the file is found by the next read, and by opening the store", () =>
  withPath(async (path) => {
    await withStore(path, async (store) => {
      for (let at = 0; at < 50; at++) store.put(bytes(`key ${at}`), bytes(`unmistakable ${at}.`));
      await store.checkpoint(POSITION, []);
      await damageFile(path, "unmistakable 17.");
      assert.throws(
        () => store.get(bytes("key 17")),
        (error: unknown) => {
          return error instanceof StoreDamagedError && error.revision === 18 && error.file === path;
        },
      );
      assert.is(readable(store.get(bytes("key 18")))?.value, "unmistakable 18.");
    });
    const records = await LmdbRecordStore.open(path);
    try {
      assert.throws(
        () => MvccStore.open(records),
        (error: unknown) => error instanceof StoreDamagedError,
      );
    } finally {
      await records.close();
    }
  }));

test("a file that is not one of LMDB is damage", () =>
  withPath(async (path) => {
    await writeFile(path, Buffer.alloc(20_000, 7));
    await failureOfClass(StoreDamagedError, LmdbRecordStore.open(path));
  }));

test("the keys of the records are their revisions as XDR, up to 2^53 − 1", () =>
  withPath(async (path) => {
    const records = await LmdbRecordStore.open(path);
    try {
      const revisions = [1, 255, 256, 65_536, 2 ** 32 - 1, 2 ** 32, 2 ** 40 + 12_345, 2 ** 53 - 1];
      const nothing = { recordBytes: 0, stateItems: new Map(), meta: bytes("m") };
      for (const revision of [...revisions].reverse()) {
        const recordAt = (): Uint8Array => bytes(String(revision));
        await records.commit({ ...nothing, firstRevision: revision, lastRevision: revision, recordAt });
      }
      const seen: number[] = [];
      records.scan(1, 2 ** 53 - 2, (revision, record) => {
        assert.is(text(record), String(revision));
        seen.push(revision);
        return true;
      });
      assert.equal(seen, revisions.slice(0, -1));
      assert.is(text(records.record(2 ** 53 - 1)!), String(2 ** 53 - 1));
    } finally {
      await records.close();
    }
  }));

test("its files are for nobody but their owner, also those that an earlier version made", () =>
  withPath(async (path) => {
    const modes = async (): Promise<number[]> =>
      Promise.all([path, `${path}-lock`].map(async (file) => (await stat(file)).mode & 0o777));
    await withStore(path, async () => assert.equal(await modes(), [0o600, 0o600]));
    await chmod(path, 0o644);
    await withStore(path, async () => assert.equal(await modes(), [0o600, 0o600]));
  }));

test("who has lost the data directory writes no checkpoint", () =>
  withPath(async (path) => {
    const lost = new KvServerError("IN_USE", "lost");
    let isHeld = true;
    const records = await LmdbRecordStore.open(path, undefined, () => {
      if (!isHeld) throw lost;
    });
    try {
      const store = MvccStore.open(records);
      fill(store, 10);
      isHeld = false;
      assert.is(await failureOf(store.checkpoint(POSITION, [])), lost);
      assert.is(records.meta(), undefined);
    } finally {
      await records.close();
    }
  }));

test("where LMDB does not load, one line says what it needs", async () => {
  const problem = "/lib/libc.so.6: version `GLIBC_2.34' not found (required by node.abi115.glibc.node)";
  const load = (): Promise<never> => Promise.reject(new Error(`${problem}\n    at Module.load`));
  const { code, message } = await failureOfClass(KvServerError, loadLmdb(load));
  assert.is(code, "INTERNAL");
  assert.match(message, "glibc 2.34");
  assert.ok(message.endsWith(`(${problem})`));
});

test("the file gets smaller when most of it is free, while changes and checkpoints go on", () =>
  withPath(async (path) => {
    const large = "z".repeat(1_000_000);
    let expected: unknown;
    await withStore(path, async (store, records) => {
      for (let at = 0; at < 80; at++) store.put(bytes("large"), bytes(large));
      fill(store, 2_500);
      await store.checkpoint(POSITION, [{ id: bytes("session"), state: bytes("state") }]);
      store.compact(store.revision);
      await store.checkpoint(POSITION, []);
      assert.not(store.reclaimer.isLoose);
      while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
      assert.ok(store.reclaimer.isLoose);
      const before = (await stat(path)).size;
      let pauses = 0;
      const goOn = async (): Promise<void> => {
        fill(store, 10);
        if (++pauses % 2 === 0) await store.checkpoint(POSITION, []);
      };
      assert.ok(await store.reclaimer.shrink(goOn));
      assert.ok(pauses > 0);
      const after = (await stat(path)).size;
      assert.ok(after * 10 < before, `${after} bytes after ${before}`);
      fill(store, 10);
      await store.checkpoint(POSITION, []);
      expected = [store.hash, contentOf(store, [store.revision])];
      assert.ok(records.record(store.revision) !== undefined);
    });
    await withStore(path, async (store) => {
      assert.equal([store.hash, contentOf(store, [store.revision])], expected);
      assert.equal(
        store.recoveredStateItems.map(({ id }) => text(id)),
        ["session"],
      );
    });
  }));

test("making the file smaller is given up when something else needs the store, and what is left of it goes away", () =>
  withPath(async (path) => {
    await withStore(path, async (store) => {
      fill(store, 3_000);
      await store.checkpoint(POSITION, []);
      store.compact(store.revision);
      await store.checkpoint(POSITION, []);
      const { hash } = store;
      assert.not(await store.reclaimer.shrink(async () => void (await store.reclaimer.clean())));
      const ended = new Error("the server stops");
      assert.is(await failureOf(store.reclaimer.shrink(() => Promise.reject(ended))), ended);
      await writeFile(`${path}.copy`, "of a process that was killed");
      assert.is(store.hash, hash);
      fill(store, 10);
      await store.checkpoint(POSITION, []);
    });
    await withStore(path, async (store) => {
      assert.is(store.revision, 3_010);
      assert.equal((await readdir(dirname(path))).sort(), ["store.mdb", "store.mdb-lock"]);
    });
  }));

test("a small checkpoint takes two transactions, and writes and removes its state items", () =>
  withPath(async (path) => {
    let transactions = 0;
    const records = await LmdbRecordStore.open(path, undefined, undefined, () => transactions++);
    const store = MvccStore.open(records);
    await store.checkpoint(POSITION, [{ id: bytes("old"), state: bytes("1") }]);
    fill(store, 500);
    transactions = 0;
    await store.checkpoint(POSITION, [
      { id: bytes("old"), state: null },
      { id: bytes("new"), state: bytes("2") },
    ]);
    await records.close();
    assert.is(transactions, 2);
    await withStore(path, async ({ recoveredStateItems }) => {
      assert.equal(
        recoveredStateItems.map(({ id, state }) => [text(id), text(state)]),
        [["new", "2"]],
      );
    });
  }));

test.run();
