// test-limit-ms: 600000
// test-budget-s: 90
/** A `kv_client` and a server of different versions understand each other, and the user sees no difference. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, KV_SERVER } from "../../support/child-programs.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { seatsFrom9001, withCluster } from "../../support/real-cluster.ts";
import { ResultComparison, textChanges } from "../compatibility/changes.ts";
import { UPGRADE_OPTIONS } from "../compatibility/intended-changes.ts";
import { BASELINE } from "./release.ts";
import { converse, type Exchange, saysTheSame } from "./transcript.ts";

const lack = BASELINE.enterNamespaces();
const comparison = new ResultComparison(textChanges("command"));

/** The form in which an intended change quotes a result. */
function resultOf({ stdout, code }: Exchange): string {
  return `${stdout}\n[exit ${code}]`;
}

function exchangeOf(command: readonly string[], result: string): Exchange {
  const [, stdout, code] = /^(.*)\n\[exit (\d+)\]$/s.exec(result)!;
  return { command, code: Number(code), stdout: stdout! };
}

function differencesOf(released: Exchange, today: Exchange): string[] {
  const line = released.command.join(" ");
  const isToday = (expected: string): boolean => saysTheSame(exchangeOf(released.command, expected), today);
  if (comparison.matches(line, resultOf(released), isToday)) return [];
  return [`$ ${line}\n--- ${BASELINE.version}\n${resultOf(released)}\n--- today\n${resultOf(today)}`];
}

function requireNone(differences: readonly string[]): void {
  assert.ok(differences.length === 0, differences.join("\n\n"));
}

/** A recorded command with its result, and the follow-ups of its intended changes, which have none. */
function stepsFor(released: Exchange): { command: readonly string[]; released?: Exchange }[] {
  const followUps = textChanges("command")
    .filter(({ at }) => at === released.command.join(" "))
    .flatMap(({ followUp }) => followUp ?? []);
  return [
    { command: released.command, released },
    ...followUps.map((line) => ({ command: line.split(" ") })),
  ];
}

/** Runs each command that the baseline ran against its own servers. */
async function requireSame(kvClient: string, executable: string): Promise<void> {
  await withCluster({ executable, seats: seatsFrom9001() }, async (cluster) => {
    const steps = BASELINE.transcript.flatMap(stepsFor);
    const differencesAt = (today: Exchange, at: number): string[] => {
      const { released } = steps[at]!;
      return released === undefined ? [] : differencesOf(released, today);
    };
    const commands = steps.map(({ command }) =>
      kvClient === KV_CLIENT ? [...command, ...(UPGRADE_OPTIONS[command.join(" ")] ?? [])] : command,
    );
    const exchanges = await converse(cluster, kvClient, commands, (report, at) =>
      requireNone(differencesAt(report, at)),
    );
    requireNone(exchanges.flatMap(differencesAt));
  });
}

testThatNeeds(lack, `kv_client ${BASELINE.version} does and says the same with today's servers`, async () =>
  requireSame(await BASELINE.program("kv_client"), KV_SERVER),
);

testThatNeeds(
  lack,
  `today's kv_client does and says the same with servers of ${BASELINE.version}`,
  async () => requireSame(KV_CLIENT, await BASELINE.program("kv_server")),
);

testThatNeeds(lack, "no intended change of a command is stale", () => {
  assert.equal(comparison.stale, []);
});

test.run();
