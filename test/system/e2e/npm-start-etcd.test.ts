/** How `npm start -- --engine=etcd` ends. It has fixed ports, so it runs in a network of its own. */
import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run, start } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK } from "../../support/real-etcd.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { until } from "../../support/until.ts";

const lack = enterNamespaces();

const NPM_START = [process.execPath, join(ROOT, "dist", "cli", "npm-start.js"), "--engine=etcd"];

testThatNeeds(lack, "if etcd ends, npm start says where its log is, and fails", async () => {
  const cwd = scratchDirectory();
  writeFileSync(join(cwd, "etcd"), '#!/bin/sh\n[ "$1" = --version ] || exit 3\n', { mode: 0o755 });
  const { code, stderr } = await run(NPM_START, {
    cwd,
    env: { PATH: cwd + delimiter + process.env["PATH"] },
  });
  assert.is(code, 1);
  assert.match(stderr, "etcd has ended (exit code 3); see kv_data/etcd.log for the reason\n");
});

testThatNeeds(
  lack ?? ETCD_LACK,
  "kill -9 of npm stops the gateways and etcd, without a complaint",
  async () => {
    // The shell stands in for npm.
    const npm = start(["sh", "-c", '"$@" & wait', "sh", ...NPM_START], {
      cwd: scratchDirectory(),
      env: { npm_lifecycle_event: "start" },
    });
    await until(() => npm.stdout().includes("Ctrl-C stops all three."), "the gateways are up");
    npm.process.kill("SIGKILL");
    // The program and its gateways hold the shell's output open until they end.
    const { stderr } = await npm.ended;
    assert.not.match(stderr, "has ended");
    assert.is((await run(["ss", "-Hltn"])).stdout, "");
  },
);

test.run();
