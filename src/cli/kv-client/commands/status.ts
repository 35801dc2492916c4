import type { Command } from "commander";
import { isGateway, isUnformed, type MemberView, viewOf } from "../../../kv/client/cluster-view.ts";
import { diagnose } from "../../../kv/client/diagnosis.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { KvServerReport } from "../../../kv/client/results.ts";
import type { KvSeat } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { clusterJson, clusterTable } from "../output/cluster-table.ts";
import { render } from "../output/output-format.ts";
import { reportJson, statusTable } from "../output/status-table.ts";

export interface StatusOptions {
  /** Says in one line whether anything is wrong, and fails if so. */
  readonly check?: true;
  /** Repeats the status. */
  readonly watch?: true;
}

const WATCH_PAUSE_MS = 2_000;
/** Moves the cursor to the top left corner and clears the screen. */
const CLEAR = "\x1b[H\x1b[J";

interface Look {
  /** What the servers say whose addresses are known. */
  readonly named: readonly KvServerReport[];
  readonly members: readonly MemberView[];
}

export async function status(
  context: CommandContext,
  options: StatusOptions,
  command: Command,
): Promise<void> {
  // Then a table is about the named servers alone.
  const isNamed = command.getOptionValueSourceWithGlobals("server") === "cli";
  const client = context.connect();
  if (options.watch === true) return watch(context, client);
  const look = await lookAt(context, client);
  const { problems, sentence } = diagnose(look.members);
  const { stdout, stderr } = context.io;
  if (options.check !== true) await stdout.write(await (isNamed ? namedText : wholeText)(context, look));
  if (isNamed && !look.named.some((report) => report.up && isGateway(report))) {
    if (lacksMajority(look)) await context.note(sentence);
    requireService(look.named);
  } else
    requireService(
      look.members.map(({ report }) => report),
      sentence,
    );
  if (options.check === true && problems.length > 0) throw new CommandFailure(ExitCode.NO, sentence);
  if (context.options.output === "json" && options.check !== true) return;
  await (isNamed && options.check !== true ? stderr : stdout).write(`${sentence}\n`);
}

/** Then what to do is not obvious. */
function lacksMajority({ members }: Look): boolean {
  const up = members.flatMap(({ report }) => (report.up && !isUnformed(report) ? [report] : []));
  return up.length > 0 && 2 * up.length <= members.length && up.every(({ status }) => status.leader === 0);
}

async function watch(context: CommandContext, client: KvClient): Promise<void> {
  const { io } = context;
  for (;;) {
    const look = await io.orInterrupted(lookAt(context, client));
    if (look === undefined) return;
    const table = await wholeText(context, look);
    const text = `${table}${diagnose(look.members).sentence}\n`;
    await io.stdout.write(io.stdout.isTerminal ? `${CLEAR}${text}` : `${text}\n`);
    if (io.stdout.isClosed) return;
    const pause = new Promise<"over">((resolve) => setTimeout(resolve, WATCH_PAUSE_MS, "over"));
    if ((await io.orInterrupted(pause)) === undefined) return;
  }
}

async function lookAt(context: CommandContext, client: KvClient): Promise<Look> {
  const named = await client.status();
  const isCluster = named.some((report) => report.up && !isUnformed(report) && !isGateway(report));
  const seats = isCluster ? await seatsOf(client) : [];
  const members = await viewOf(named, seats, (addresses) => context.connect(addresses).status());
  return { named, members };
}

/** As one server knows them: there may be no majority. */
async function seatsOf(client: KvClient): Promise<readonly KvSeat[]> {
  return (await client.cluster.members({ serializable: true })).members;
}

function wholeText({ options }: CommandContext, { members }: Look): Promise<string> {
  return render(options.output === "json" ? "json" : "table", {
    simple: () => "",
    json: () => clusterJson(members),
    table: () => clusterTable(members),
  });
}

function namedText({ options }: CommandContext, { named }: Look): Promise<string> {
  return render(options.output === "json" ? "json" : "table", {
    simple: () => "",
    json: () => named.map(reportJson),
    table: () => statusTable(named),
  });
}

/** @throws CommandFailure where nobody is served; `sentence`: what is said then */
function requireService(reports: readonly KvServerReport[], sentence?: string): void {
  const fail = (problem: string): never => {
    throw new CommandFailure(ExitCode.UNAVAILABLE, sentence ?? problem);
  };
  const up = reports.filter((report) => report.up);
  if (up.length === 0) fail("none of the servers answers");
  if (up.every(isUnformed))
    fail("the cluster is not formed yet: for that, all servers that --peers names must run at the same time");
  if (up.every(({ status }) => status.leader === 0))
    fail("no server knows of a leader: is a majority of them up?");
}
