import { execFileSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { nativeBytes } from "./native-memory.ts";

const MIB = 2 ** 20;

/** Returns by how many MiB the native memory of a new process grows while it runs `code`. */
function growthMib(code: string): number {
  const program = `
    const smaps = () => require("node:fs").readFileSync("/proc/self/smaps", "utf8");
    const before = smaps();
    ${code};
    gc();
    process.stdout.write(JSON.stringify([before, smaps()]));`;
  const output = execFileSync(process.execPath, ["--expose-gc", "-e", program], {
    encoding: "utf8",
    maxBuffer: 64 * MIB,
  });
  const [before, after] = JSON.parse(output);
  return (nativeBytes(after) - nativeBytes(before)) / MIB;
}

test("buffers count as native memory, whether they are small or mapped separately", () => {
  for (const bytes of [16 * 1024, 8 * MIB]) {
    const count = (64 * MIB) / bytes;
    const growth = growthMib(
      `globalThis.kept = Array.from({ length: ${count} }, () => Buffer.alloc(${bytes}, 1))`,
    );
    assert.ok(growth >= 63 && growth < 80, `${growth} MiB for buffers of ${bytes} bytes`);
  }
});

test("neither the heap's objects nor the pages that they have left count as native memory", () => {
  const allocate = "globalThis.kept = Array.from({ length: 1000 }, () => new Array(16_000).fill(0.5))";
  for (const code of [allocate, `${allocate}; globalThis.kept = undefined`]) {
    const growth = growthMib(code);
    assert.ok(growth < 16, `${growth} MiB after ${code}`);
  }
});

test.run();
