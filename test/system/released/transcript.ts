/** What `kv_client` prints and how it ends, command by command. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, run } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { withoutMeasurements } from "../../support/measurements.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { withoutAdditions } from "./additions.ts";

export interface Exchange {
  readonly command: readonly string[];
  readonly code: number;
  readonly stdout: string;
}

const RUN_COMMANDS = join(ROOT, "test", "system", "released", "run-commands.mjs");

/** Their numbers depend on the moment, and a later version may say more. */
const REPORTS: ReadonlySet<string> = new Set(["status", "member", "bench", "settings", "cert", "clients"]);

const TIME = /\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?/g;

/** `sale.txt`, for `kv_client txn`. Kept transcripts depend on it. */
const SALE = `
if shop/seat missing
if shop/stock >= 1
put shop/seat "Ann B."
add shop/stock -1
put --numbered shop/sold/ Ann
else
get shop/seat
range --prefix shop/sold/
`;

/**
 * Runs commands one after the other, against a new cluster of three with the ports 9001 to 9003.
 * @param check  throws if a report of the cluster's health or a leadership transfer is not as expected, in which case
 *   the command is repeated. On a busy machine, a server can briefly list a healthy member as unreachable, and a
 *   transfer can time out.
 */
export async function converse(
  cluster: RealCluster,
  kvClient: string,
  commands: readonly (readonly string[])[],
  check: (exchange: Exchange, index: number) => void = () => {},
): Promise<Exchange[]> {
  const cwd = scratchDirectory();
  writeFileSync(join(cwd, "sale.txt"), SALE);
  const place = { cwd, env: { SUNDIAL_SERVERS: cluster.addresses.join() } };
  await cluster.voting(...cluster.servers);
  const said: Exchange[] = [];
  for (const [index, command] of commands.entries()) {
    if (!dependsOnTiming(command)) continue;
    said.push(...(await runCommands(kvClient, commands.slice(said.length, index), place)));
    const report = await eventually(`${command.join(" ")} reports what is expected`, async () => {
      const [exchange] = await runCommands(kvClient, [command], place);
      check(exchange!, index);
      return exchange;
    });
    said.push(report);
  }
  return [...said, ...(await runCommands(kvClient, commands.slice(said.length), place))];
}

function dependsOnTiming([command, subcommand]: readonly string[]): boolean {
  return command === "status" || command === "move-leader" || (command === "member" && subcommand === "list");
}

/** Runs commands one after the other, in one process. */
async function runCommands(
  kvClient: string,
  commands: readonly (readonly string[])[],
  { cwd, env }: { cwd: string; env: Record<string, string> },
): Promise<Exchange[]> {
  if (commands.length === 0) return [];
  const { stdout, stderr } = await run([process.execPath, RUN_COMMANDS, kvClient, JSON.stringify(commands)], {
    cwd,
    env,
  });
  const ends = [...stdout.matchAll(/(.*?)<exit (\d+)>/gs)];
  if (ends.length !== commands.length) throw new Error(`kv_client stopped half way:\n${stdout}\n${stderr}`);
  return ends.map(([, said, code], i) => {
    const command = commands[i]!;
    return { command, code: Number(code), stdout: comparable(command, said!) };
  });
}

/** The same result is the same text; a report also says the same when it says more in between. */
export function saysTheSame(released: Exchange, today: Exchange): boolean {
  if (released.code !== today.code) return false;
  if (!REPORTS.has(released.command[0]!)) return isSameOutput(released, today);
  const said = wordsOf(today.stdout);
  let at = 0;
  return wordsOf(released.stdout).every((word) => {
    at = said.indexOf(word, at) + 1;
    return at > 0;
  });
}

/** Compares two outputs. In JSON, the fields that the release did not print are left out. */
function isSameOutput(released: Exchange, today: Exchange): boolean {
  if (today.stdout === released.stdout) return true;
  if (!released.command.includes("--output=json")) return false;
  if (today.stdout.split("\n").length !== released.stdout.split("\n").length) return false;
  // A list continues its JSON document on the next line after each comma between items.
  const documentsOf = ({ stdout }: Exchange): string[] => stdout.replaceAll(",\n", ",").split("\n");
  const expected = documentsOf(released);
  const reduced = (document: string, at: number): string =>
    document && JSON.stringify(withoutAdditions(JSON.parse(document), JSON.parse(expected[at] || "null")));
  return documentsOf(today).map(reduced).join("\n") === expected.join("\n");
}

function wordsOf(text: string): string[] {
  return withoutMeasurements(text).match(/\w+|[^\w\s]/g) ?? [];
}

/** Without what is always different, or may be: sessions are drawn, and how they are kept is nobody's business. */
function comparable([command]: readonly string[], printed: string): string {
  const text = printed.replace(TIME, "<time>");
  if (command === "snapshot")
    return text
      .replace(/backup-\w+-\w+/, "backup-<date>")
      .replace(/\b[0-9a-f]{64}\b/g, "<hash>")
      .replace(/\d+(?= bytes)|(?<="bytes":)\d+/g, "0");
  if (command === "lease") return text.replace(/\b[0-9a-f]{16}\b/g, "<lease>");
  if (!REPORTS.has(command!)) return text;
  // A client's address is that of `localhost`, which depends on the machine.
  const report = command === "clients" ? text.replace(/(?<="address":")[^"]+/g, "<address>") : text;
  return report.replace(/(?<!localhost:|\d)\d+(\.\d+)?/g, "0").replace(/ {2,}/g, " ");
}
