import { test } from "uvu";
import * as assert from "uvu/assert";
import { leaseLimitBytes, memoryLimits } from "../../../src/kv/native/process/memory-limits.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan, SHARE_NAMES, SHARES } from "../../../src/kv/platform/memory-plan.ts";
import { DEFAULT_RECORD_LIMIT_BYTES } from "../../../src/oncrpc/policy.ts";
import { seededRandom } from "../../support/seeded-random.ts";

const MIB = 1 << 20;
const SIZES = [160, 161, 200, 256, 384, 511, 512, 513, 700, 1024, 2048, 8192, 24_000, 65_536].map(
  (mib) => mib * MIB,
);
const ENGINES = ["native", "gateway"] as const;

const sum = (numbers: number[]) => numbers.reduce((total, one) => total + one, 0);

test("from 160 MiB to 64 GiB, the shares fit even if each takes all that it may, in any order", () => {
  const random = seededRandom(1);
  for (const engine of ENGINES) {
    for (const totalBytes of SIZES) {
      const plan = memoryPlan(totalBytes, engine);
      const account = new MemoryAccount(plan, () => 0);
      const users = SHARE_NAMES.filter((name) => (SHARES[name].engine ?? engine) === engine).map((name) => {
        const share = account.open(name, (): number => user.used);
        const user = { used: 0, rank: SHARES[name].rank, share };
        return user;
      });
      for (let step = 0; step < 100; step++) {
        const user = users[Math.floor(random() * users.length)]!;
        user.used = random() < 0.5 ? user.share.limitBytes : Math.floor(random() * user.share.limitBytes);
        // Shares of a later rank free what has been taken from them.
        for (const other of users.toSorted((a, b) => a.rank - b.rank))
          other.used = Math.min(other.used, other.share.limitBytes);
        const claimed = sum(users.map(({ used, share }) => Math.max(used, share.guaranteedBytes)));
        const setAside = plan.runtimeBytes + plan.replicationBytes + plan.pageCacheBytes;
        assert.ok(claimed + setAside <= totalBytes, `${engine} in ${totalBytes / MIB} MiB`);
      }
    }
  }
});

test("from 512 MiB on, the limits on keys and on leases can be reached", () => {
  for (const totalBytes of SIZES.filter((bytes) => bytes >= 512 * MIB)) {
    const { keyBytes, cacheBytes } = memoryLimits(totalBytes);
    const account = new MemoryAccount(memoryPlan(totalBytes, "native"), () => 0);
    account.open("recordCache", () => cacheBytes);
    const { limitBytes } = account.open("state", () => 0);
    assert.ok(
      keyBytes + leaseLimitBytes(totalBytes, keyBytes, Infinity) <= limitBytes,
      `${totalBytes / MIB} MiB`,
    );
  }
});

test("a server of any size can receive the largest record", () => {
  for (const engine of ENGINES)
    assert.ok(memoryPlan(160 * MIB, engine).guaranteedBytes.uploads > DEFAULT_RECORD_LIMIT_BYTES);
});

test.run();
