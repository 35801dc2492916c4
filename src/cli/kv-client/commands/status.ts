import type { Command } from "commander";
import type { ServerReport } from "../../../kv/client/admin/server-report.ts";
import { KvUnavailableError } from "../../../kv/client/errors.ts";
import { isCertificateFailure } from "../../../kv/front/diagnosis/problems.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { ClusterSurvey, type Survey } from "../cluster-survey.ts";
import type { CommandContext } from "../command-context.ts";
import { clusterJson, clusterTable } from "../output/cluster-table.ts";
import { render } from "../output/output-format.ts";
import { reportJson, statusTable } from "../output/status-table.ts";

export interface StatusOptions {
  /** Prints only a one-line health summary, and fails if the cluster has a problem. */
  readonly check?: true;
  /** Prints the status repeatedly, until the user interrupts. */
  readonly watch?: true;
}

const WATCH_PAUSE_MS = 2_000;
/** Moves the cursor to the top left corner and clears the screen. */
const CLEAR = "\x1b[H\x1b[J";

export async function status(
  context: CommandContext,
  options: StatusOptions,
  command: Command,
): Promise<void> {
  // With --server on the command line, the table shows only those servers instead of all members.
  const isNamed = command.getOptionValueSourceWithGlobals("server") === "cli";
  const survey = new ClusterSurvey(context);
  if (options.watch === true) return watch(context, survey);
  const result = await survey.take();
  const { problems, sentence } = result;
  const { stdout, stderr } = context.io;
  if (options.check !== true) await stdout.write(await (isNamed ? namedText : wholeText)(context, result));
  const reports = isNamed ? result.named : result.members.map(({ report }) => report);
  if (!reports.some(knowsLeader)) {
    const isSilent = isNamed && reports.every((report) => !report.up && !isCertificateFailure(report));
    throw new CommandFailure(ExitCode.UNAVAILABLE, isSilent ? "none of the servers answers" : sentence);
  }
  if (options.check === true && problems.length > 0) throw new CommandFailure(ExitCode.NO, sentence);
  if (context.options.output === "json" && options.check !== true) return;
  await (isNamed && options.check !== true ? stderr : stdout).write(`${sentence}\n`);
}

async function watch(context: CommandContext, survey: ClusterSurvey): Promise<void> {
  const { io } = context;
  for (;;) {
    const text = await io.orInterrupted(refreshedText(context, survey));
    if (text === undefined) return;
    await io.stdout.write(io.stdout.isTerminal ? `${CLEAR}${text}` : `${text}\n`);
    if (io.stdout.isClosed) return;
    const pause = sleep(processClock, WATCH_PAUSE_MS).then(() => "over");
    if ((await io.orInterrupted(pause)) === undefined) return;
  }
}

/** The text of one refresh. Servers can stop during a survey, which must not end the watch. */
async function refreshedText(context: CommandContext, survey: ClusterSurvey): Promise<string> {
  try {
    const result = await survey.take();
    return `${await wholeText(context, result)}${result.sentence}\n`;
  } catch (error) {
    if (!(error instanceof KvUnavailableError)) throw error;
    return `The member list is unavailable: ${error.message}\n`;
  }
}

function wholeText({ options }: CommandContext, { members }: Survey): Promise<string> {
  return render(options.output === "json" ? "json" : "table", {
    simple: () => "",
    json: () => clusterJson(members),
    table: () => clusterTable(members),
  });
}

function namedText({ options }: CommandContext, { named }: Survey): Promise<string> {
  return render(options.output === "json" ? "json" : "table", {
    simple: () => "",
    json: () => named.map(reportJson),
    table: () => statusTable(named),
  });
}

function knowsLeader(report: ServerReport): boolean {
  return report.up && report.status.leader !== 0;
}
