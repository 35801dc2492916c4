// test-computes
// test-limit-ms: 300000
// test-budget-s: 20
/** A run of torture finds a loss that did happen, and keeps what shows it. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { historyFromLines } from "../../support/histories/history-file.ts";
import type { FaultKind } from "./faults/fault.ts";
import { torture } from "./torture.ts";
import { brokenInHistory } from "./verdict.ts";

const WRITES_LOST = 20;

/** What no operator may do: servers get copies of their data that were made before they ran last. */
const AMNESIA: FaultKind = {
  name: "amnesia",
  target: "any",
  async strike({ victims, load }) {
    const { servers } = victims.cluster;
    const endAll = (): Promise<unknown> => Promise.all(servers.map((server) => server.kill("SIGKILL")));
    await endAll();
    for (const { dataDir } of servers) execFileSync("cp", ["--archive", dataDir, `${dataDir}-old`]);
    for (const server of servers) server.start();
    const before = load.acknowledged;
    await eventually("writes are acknowledged that the copies lack", () =>
      load.acknowledged >= before + WRITES_LOST ? true : undefined,
    );
    return async () => {
      await endAll();
      for (const { dataDir } of servers) {
        rmSync(dataDir, { recursive: true });
        renameSync(`${dataDir}-old`, dataDir);
      }
      for (const server of servers) server.start();
      return true;
    };
  },
};

test("acknowledged writes that are lost are found, and the data, logs and history are kept", async () => {
  const report = await torture({
    seed: 1,
    kinds: [AMNESIA],
    atOnce: { least: 1, most: 1 },
    size: 1,
    isInNamespaces: false,
    goesOn: (rounds) => rounds < 1,
    onProgress: () => {},
  });
  const kept = /^kept in (.*)$/m.exec(report.failure ?? "")?.[1];
  assert.ok(kept !== undefined, `nothing was found: ${report.failure}`);
  try {
    assert.match(report.failure!, /^seed 1, round 1: /);
    for (const name of ["server-1.log", "server-1/identity.json", "server-1/log"])
      assert.ok(existsSync(join(kept, name)), name);
    const events = historyFromLines(readFileSync(join(kept, "history.jsonl"), "utf8"));
    assert.ok(brokenInHistory(events).length > 0, "the history does not show it");
  } finally {
    rmSync(kept, { recursive: true });
  }
});

test.run();
