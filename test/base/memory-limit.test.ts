import { test } from "uvu";
import * as assert from "uvu/assert";
import { MemoryLimitReader } from "../../src/base/memory-limit.ts";

const MIB = 2 ** 20;
const MACHINE_MIB = 8192;
const V1_UNLIMITED = "9223372036854771712\n";
const size = (mib: number) => `${mib * MIB}\n`;
const v2Mount = (root = "/", at = "/cg") =>
  `30 23 0:26 ${root} ${at} rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n`;
const v1Mount = (root = "/") =>
  `39 36 0:35 ${root} /cg/cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 ${root} /cg/memory rw - cgroup cgroup rw,memory\n`;

function system(groups: string, mounts: string, others: Record<string, string | Error>) {
  const files: typeof others = { "/proc/self/cgroup": groups, "/proc/self/mountinfo": mounts, ...others };
  const readText = (path: string) => {
    if (files[path] instanceof Error) throw files[path];
    return files[path];
  };
  const reader = new MemoryLimitReader(readText, () => MACHINE_MIB * MIB);
  const read = () => {
    const { bytes, ownBytes, source } = reader.read();
    return [bytes / MIB, ownBytes / MIB, source];
  };
  return { files, reader, read };
}

test("cgroup v2: the lowest memory.max or memory.high of the group and its ancestors counts, and no reservation", () => {
  const { files, read } = system("0::/db.slice/kv.service\n", v2Mount(), {
    "/cg/db.slice/kv.service/memory.max": "max\n",
    "/cg/db.slice/kv.service/memory.low": size(64),
    "/cg/db.slice/kv.service/memory.min": size(32),
    "/cg/db.slice/memory.max": size(2 * MACHINE_MIB),
  });
  assert.equal(read(), [MACHINE_MIB, MACHINE_MIB, "the machine's memory"]);
  for (const [file, mib, ownMib] of [
    ["/cg/db.slice/memory.max", 2048, MACHINE_MIB],
    ["/cg/db.slice/kv.service/memory.max", 2048, 2048],
    ["/cg/db.slice/kv.service/memory.high", 1024, 1024],
    ["/cg/db.slice/memory.high", 512, 1024],
  ] as const) {
    files[file] = size(mib);
    assert.equal(read(), [mib, ownMib, file]);
  }
});

test("cgroup v2: a container finds its limit with and without a cgroup namespace", () => {
  for (const [group, mounts, file] of [
    ["/", v2Mount(), "/cg/memory.max"],
    ["/init.scope", v2Mount(), "/cg/memory.max"],
    ["/docker/1f", v2Mount("/docker/1f"), "/cg/memory.max"],
    ["/docker/1f", v2Mount() + v2Mount("/docker/1f"), "/cg/memory.max"],
    ["/", v2Mount("/../..", "/host") + v2Mount(), "/cg/memory.max"],
    ["/a\\x2db/c:d", v2Mount("/a\\134x2db", "/my\\040groups"), "/my groups/c:d/memory.max"],
  ] as const) {
    const [mib, , source] = system(`0::${group}\n`, mounts, {
      [file]: size(512),
      "/host/memory.max": size(1),
    }).read();
    assert.equal([mib, source], [512, file], group);
  }
});

test("the limit of a mount that does not contain the process's group is not taken", () => {
  for (const [group, root] of [
    ["/../other", "/"],
    ["/docker/1f0", "/docker/1f"],
  ])
    assert.is.not(system(`0::${group}\n`, v2Mount(root), { "/cg/memory.max": size(1) }).read()[0], 1);
});

test("cgroup v1: a hidden parent's limit counts, and neither a soft limit nor the hierarchy of v2 does", () => {
  const { files, reader, read } = system(
    "4:memory:/docker/1f\n1:cpu:/\n0::/\n",
    v1Mount("/docker/1f") + v2Mount("/", "/v2"),
    {
      "/cg/memory/memory.limit_in_bytes": V1_UNLIMITED,
      "/cg/memory/memory.soft_limit_in_bytes": size(64),
      "/cg/memory/memory.stat": `rss 1\nhierarchical_memory_limit ${size(512)}`,
      "/v2/memory.max": size(1),
    },
  );
  assert.equal(read(), [512, MACHINE_MIB, "hierarchical_memory_limit in /cg/memory/memory.stat"]);
  files["/cg/memory/memory.limit_in_bytes"] = size(512);
  assert.equal(read(), [512, 512, "/cg/memory/memory.limit_in_bytes"]);
  assert.is(reader.socketBytes(), 0);
});

test("a reading that fails keeps the last limit and the last size of the socket buffers", () => {
  const { files, reader, read } = system("0::/without-controller\n", v2Mount(), {
    "/cg/memory.max": size(512),
    "/cg/memory.stat": "anon 7\nsock 4096\nsock_throttled 9\n",
  });
  assert.equal([read()[0], reader.socketBytes()], [512, 4096]);
  for (const file of ["/cg/memory.max", "/cg/memory.stat"]) files[file] = new Error("EMFILE");
  assert.equal([read()[0], reader.socketBytes()], [512, 4096]);
});

test.run();
