// test-alone
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ownBytes } from "../../../src/base/process-memory.ts";
import { loadGlibc, tuneAllocator } from "../../../src/cli/kv-server/allocator.ts";
import { processHeap } from "../../../src/cli/kv-server/buffer-collection.ts";
import { testThatNeeds } from "../../support/needs.ts";

const MIB = 1 << 20;
const NAMES = { [-1]: "trim", [-3]: "mmap" };

function tunedWith(environment: NodeJS.ProcessEnv) {
  const changed: string[] = [];
  const mallopt = (parameter: number) => changed.push(NAMES[parameter as keyof typeof NAMES]);
  const { mayTrimRoutinely } = tuneAllocator({ mallopt, mallocTrim: () => 1 }, 512 * MIB, environment);
  return { changed, mayTrimRoutinely };
}

test("an operator's own settings of the allocator stay, and the others are applied", () => {
  assert.equal(tunedWith({}), { changed: ["trim", "mmap"], mayTrimRoutinely: true });
  assert.equal(tunedWith({ MALLOC_ARENA_MAX: "8" }).changed, ["trim", "mmap"]);
  assert.equal(tunedWith({ MALLOC_MMAP_THRESHOLD_: "0" }).changed, ["trim"]);
  assert.equal(
    tunedWith({ GLIBC_TUNABLES: "glibc.malloc.arena_max=4:glibc.malloc.trim_threshold=0x8000000" }),
    {
      changed: ["mmap"],
      mayTrimRoutinely: false,
    },
  );
});

test("a thread may keep more free memory on a large machine than in a small container", () => {
  const keptMib = [160, 512, 1024, 65_536].map((memoryMib) => {
    const values = new Map();
    const mallopt = (parameter: number, value: number) => {
      values.set(parameter, value);
      return 1;
    };
    tuneAllocator({ mallopt, mallocTrim: () => 1 }, memoryMib * MIB, {});
    return values.get(-1) / MIB;
  });
  assert.equal(keptMib, [2, 2, 4, 8]);
});

const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };

testThatNeeds(
  header.glibcVersionRuntime === undefined ? "the machine does not use glibc" : undefined,
  "a trim returns the memory of freed buffers, also between buffers that are still in use",
  async () => {
    const allocator = tuneAllocator(loadGlibc()!, 512 * MIB, {});
    const heap = await processHeap();
    let buffers = Array.from({ length: 2_048 }, () => Buffer.alloc(64 << 10, 1));
    buffers = buffers.filter((_, at) => at % 16 === 15);
    heap.collectAll();
    const keptBytes = ownBytes();
    allocator.trim();
    const returnedMib = (keptBytes - ownBytes()) / MIB;
    assert.ok(returnedMib > 100, `${returnedMib} of 120 MiB were returned`);
    assert.is(buffers.length, 128);
  },
);

test.run();
