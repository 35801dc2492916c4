// test-limit-ms: 400000
// test-budget-s: 70
/** Runs the scenario of each row in README.md against the servers of all languages. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../../support/child-programs.ts";
import { lackOfGo, lackOfPython } from "../../../support/languages.ts";
import { lackOfMemoryCgroup } from "../../../support/memory-cgroup.ts";
import { testThatNeeds } from "../../../support/needs.ts";
import { enterRpcbindNamespaces, MISSING_RPCBIND } from "../../../support/rpcbind-programs.ts";
import { missingCPackages } from "../../../support/stock-rpcgen.ts";
import { CALL_SCENARIOS } from "./call-scenarios.ts";
import { CLOSING_SCENARIOS } from "./closing-scenarios.ts";
import type { Language } from "./implementations.ts";
import { LIMIT_SCENARIOS } from "./limit-scenarios.ts";
import { REGISTRATION_SCENARIOS } from "./registration-scenarios.ts";
import type { Scenario, Scenarios, Serve } from "./scenario.ts";
import { SpecServer } from "./spec-server.ts";

const LACK =
  enterRpcbindNamespaces([...MISSING_RPCBIND, ...missingCPackages()]) ?? lackOfPython() ?? lackOfGo();
const SCENARIOS: Scenarios = {
  ...CALL_SCENARIOS,
  ...CLOSING_SCENARIOS,
  ...LIMIT_SCENARIOS,
  ...REGISTRATION_SCENARIOS,
};
/** These scenarios need the machine's memory, the network or rpcbind for themselves. */
const ONE_AT_A_TIME = /in 512 MiB|Idle connections|File descriptors|A second copy/;
/** libtirpc handles one message at a time, so a slow peer delays all others. It also has no garbage. */
const NOT_IN_C = /a slow call|silent uploader|the limit,|own data|no collection/;

const page = readFileSync(join(ROOT, "test/system/clients/server-specification/README.md"), "utf8");
const rows = [...page.matchAll(/^\| \*\*(.+?)\*\* \|.*\| (.+) \|$/gm)].map(([, topic, libtirpc]) => ({
  topic: topic!,
  holdsInC: libtirpc!.startsWith("The same"),
}));

async function play(scenario: Scenario, language: Language): Promise<void> {
  const servers: SpecServer[] = [];
  const serve: Serve = async (options = {}, wrapper = []) => {
    const server = await SpecServer.start(language, options, wrapper);
    servers.push(server);
    return server;
  };
  try {
    await scenario(serve, language);
  } catch (error) {
    if (error instanceof Error)
      error.message += `\nthe ${language} server logged: ${servers.at(-1)?.program.stderr()}`;
    throw error;
  } finally {
    for (const server of servers) await server.destroy();
  }
}

function topicOf(name: string): string {
  return name.split(":")[0]!;
}

test("the specification's rows and the scenarios correspond", () => {
  assert.equal(
    rows.map(({ topic }) => topic),
    [...new Set(Object.keys(SCENARIOS).map(topicOf))],
  );
});

for (const [name, scenario] of Object.entries(SCENARIOS)) {
  const languages: Language[] = ["typescript", "python", "go"];
  const holdsInC = rows.some(({ topic, holdsInC }) => holdsInC && topic === topicOf(name));
  if (holdsInC && !NOT_IN_C.test(name)) languages.push("c");
  const lack = LACK ?? (name.includes("in 512 MiB") ? lackOfMemoryCgroup() : undefined);
  for (const group of ONE_AT_A_TIME.test(name) ? languages.map((one) => [one]) : [languages])
    testThatNeeds(lack, `${name}: ${group.join(", ")}`, async () => {
      const plays = group.map((language) => play(scenario, language));
      await Promise.all(plays).finally(() => Promise.allSettled(plays));
    });
}

test.run();
