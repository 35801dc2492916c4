// test-limit-ms: 400000
/**
 * A torn record at the very end of the log is cut off. The log of one server is cut short within its
 * last 64 bytes, again and again; each time the server starts, gets what it lacks from the others, and has what they have.
 */

import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SPARE_NAME } from "../../../src/kv/native/log/spare-segment.ts";
import { readSegments } from "../../support/log-files.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { SEED } from "../../support/seeds.ts";
import { variants } from "../../support/variants.ts";

/** A sample of lengths. `test/kv/native/log/log-recovery.test.ts` cuts at each byte of the last record. */
const CUTS = [1, 2 + (SEED % 31), 33 + ((SEED >> 1) % 32)];
const KEYS = 30;
const IDENTITY = "identity.json";
/** What a server makes anew at each start. */
const LEFT_OUT = new RegExp(`^(lock-.*|${SPARE_NAME})$`);

function copyData(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true, filter: (path) => !LEFT_OUT.test(basename(path)) });
}

/** Waits until all servers agree, and returns what all of them hold. */
async function commonHash(cluster: RealCluster): Promise<string> {
  const all = await cluster.settled();
  const seen = new Set(
    all.map(({ header, status }) => `revision ${header.revision}, hash ${status.storeHash}`),
  );
  assert.is(seen.size, 1, [...seen].join("; "));
  return [...seen][0]!;
}

for (const [how, signal, cuts] of variants([
  ["a clean stop", "SIGTERM", CUTS.slice(1)],
  ["kill -9", "SIGKILL", CUTS],
])) {
  test(`after ${how}, a log that lacks its last ${cuts.join(" or ")} bytes is made whole by the others`, () =>
    withCluster({}, async (cluster) => {
      const kv = cluster.client();
      for (let key = 0; key < KEYS; key++) await kv.put(`key ${key}`, `value ${key}`);
      const expected = await commonHash(cluster);
      const server = await cluster.follower();
      await server.kill(signal);
      const copy = join(cluster.directory, "copy");
      copyData(server.dataDir, copy);
      const { path, usedBytes } = readSegments(server).at(-1)!;
      for (const cut of cuts) {
        // The log of then, and the identity of now: with each loss the server becomes another one to the members.
        const identity = readFileSync(join(server.dataDir, IDENTITY));
        copyData(copy, server.dataDir);
        writeFileSync(join(server.dataDir, IDENTITY), identity);
        truncateSync(path, usedBytes - cut);
        server.start();
        assert.is(await commonHash(cluster), expected, `cut by ${cut}`);
        assert.match(server.stderr, /the end of the log is lost/);
        await server.kill("SIGKILL");
      }
      // After the last cut the server takes part like any other: it can be one of the two that a write needs.
      server.start();
      await cluster.voting(...cluster.servers);
      await cluster.others(server)[0]!.kill("SIGKILL");
      await kv.put("one more", "value");
      await commonHash(cluster);
    }));
}

test.run();
