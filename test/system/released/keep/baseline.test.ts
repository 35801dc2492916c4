import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../../support/child-programs.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import type { HttpExchange } from "../http-transcript.ts";
import { BASELINE } from "../release.ts";
import { uncoveredCommands, uncoveredRoutes } from "./coverage.ts";
import { moveBaseline } from "./move-baseline.ts";

test("every command of the baseline is covered, and a missing one is named", async () => {
  const commands = BASELINE.transcript.map(({ command }) => command);
  assert.equal(await uncoveredCommands(BASELINE, commands), []);
  const fewer = commands.filter((words) => !/^(du|member promote|move-leader)\b/.test(words.join(" ")));
  assert.equal(await uncoveredCommands(BASELINE, fewer), [
    "kv_client du",
    "kv_client member promote",
    "kv_client move-leader",
  ]);
});

test("every HTTP route of the baseline is covered, and a missing one is named", async () => {
  const exchanges: HttpExchange[] = JSON.parse(readFileSync(BASELINE.httpFile, "utf8"));
  const requests = exchanges.map(({ request }) => request);
  assert.equal(await uncoveredRoutes(BASELINE, requests), []);
  const fewer = requests.filter(
    ([line]) => !/^(DELETE \/v1\/leases|GET \/v1\/locks$|GET \/readyz)/.test(line),
  );
  assert.equal(await uncoveredRoutes(BASELINE, fewer), [
    "DELETE /v1/leases/{id}",
    "GET /v1/locks",
    "GET /readyz",
  ]);
});

test("moving the baseline keeps only the previous release's data, and starts a new list of changes", () => {
  const root = scratchDirectory();
  const read = (file: string) => readFileSync(join(root, file), "utf8");
  const releases = "test/system/released/releases.json";
  const previous = `test/system/released/${BASELINE.version}`;
  const list = "test/system/compatibility/intended-changes.ts";
  for (const path of [releases, previous, list])
    cpSync(join(ROOT, path), join(root, path), { recursive: true });
  writeFileSync(
    join(root, list),
    read(list)
      .replace(/(?<=INTENDED_CHANGES.* = \[)/, '\n  { kind: "go" },\n')
      .replace(/(?<=UPGRADE_OPTIONS.* = \{)/, '\n  count: ["--new"],\n'),
  );
  writeFileSync(join(root, "CHANGELOG.md"), "# Changelog\n\n## 9.0.0\n");
  for (const version of ["9.0.0", "9.0.1"]) {
    moveBaseline(root, version, "abc");
    assert.equal(Object.entries(JSON.parse(read(releases))).at(-1), [version, "abc"]);
    assert.match(read(list), /^export const INTENDED_CHANGES.* = \[\];\n$/m);
    assert.match(read(list), /^export const UPGRADE_OPTIONS.* = \{\};$/m);
    assert.is(read("CHANGELOG.md"), "# Changelog\n\n## Unreleased\n\n## 9.0.0\n");
  }
  assert.equal(readdirSync(join(root, previous)).sort(), ["backups", "data", "files", "gateway"]);
});

test.run();
