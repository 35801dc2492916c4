import type { Command } from "commander";
import type { ServerReport } from "../../../kv/client/admin/server-report.ts";
import { KvUnavailableError } from "../../../kv/client/errors.ts";
import { hasLeader, isUnformed } from "../../../kv/front/diagnosis/cluster-view.ts";
import { levelNotes, levelWarnings } from "../../../kv/front/diagnosis/level-notes.ts";
import { isCertificateFailure } from "../../../kv/front/diagnosis/problems.ts";
import { resourceWarnings } from "../../../kv/front/diagnosis/resource-problems.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";
import { sleep } from "../../../kv/platform/sleep.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { WATCH_PAUSE_MS } from "../../policy.ts";
import { withClusterFlags } from "../advice.ts";
import { ClusterSurvey, type Survey } from "../cluster-survey.ts";
import type { CommandContext } from "../command-context.ts";
import { clusterJson, clusterTable } from "../output/cluster-table.ts";
import { failureReport } from "../output/failure-report.ts";
import { historyLine, historyWarning } from "../output/history-reach.ts";
import { lockPauseWarning } from "../output/lock-pause.ts";
import { openClusterWarning } from "../output/open-cluster.ts";
import { render } from "../output/output-format.ts";
import { reportJson, statusTable } from "../output/status-table.ts";

export interface StatusOptions {
  /** Prints only a one-line health summary, and fails if the cluster has a problem. */
  readonly check?: true;
  /** Prints the status repeatedly, until the user interrupts. */
  readonly watch?: true;
}

/** Moves the cursor to the top left corner and clears the screen. */
const CLEAR = "\x1b[H\x1b[J";

const STALE_ROWS =
  "Without a leader, the cluster's revision and number of keys are unknown, and each row may be out of date.\n";

export async function status(
  context: CommandContext,
  options: StatusOptions,
  command: Command,
): Promise<void> {
  // With --server on the command line, the table shows only those servers instead of all members.
  const isNamed = command.getOptionValueSourceWithGlobals("server") === "cli";
  const survey = new ClusterSurvey(context);
  if (options.watch === true) {
    const refresh =
      options.check === true
        ? () => checkRefresh(context, survey, isNamed)
        : () => fullRefresh(context, survey);
    return watch(context, refresh);
  }
  const result = await survey.take();
  const { stdout, stderr } = context.io;
  if (options.check === true) {
    await noteWarnings(context, result);
    const failure = checkFailure(result, isNamed);
    if (failure !== undefined) throw failure;
    return stdout.write(summaryText(context, "OK", result.sentence));
  }
  await stdout.write(await (isNamed ? namedText : wholeText)(context, result));
  const isJson = context.options.output === "json";
  // Standard output stays as it is, because scripts may match its text.
  const writeSummary = (text: string): Promise<void> =>
    isNamed ? stderr.write(withClusterFlags(text, context.options.clusterFlags)) : stdout.write(text);
  if (isJson) await noteWarnings(context, result);
  else await writeSummary(await linesBelowTable(context, result));
  const failure = leaderFailure(result, isNamed);
  if (failure !== undefined) throw failure;
  if (!isJson) await writeSummary(`${result.sentence}\n`);
}

/** Returns a failure if none of the servers in the table knows a leader. */
function leaderFailure({ named, members, sentence }: Survey, isNamed: boolean): CommandFailure | undefined {
  const reports = isNamed ? named : members.map(({ report }) => report);
  if (reports.some(knowsLeader)) return undefined;
  const isSilent = isNamed && reports.every((report) => !report.up && !isCertificateFailure(report));
  return new CommandFailure(ExitCode.UNAVAILABLE, isSilent ? "none of the servers answers" : sentence);
}

/** Returns the failure that `--check` reports, or undefined if the cluster is healthy. */
function checkFailure(result: Survey, isNamed: boolean): CommandFailure | undefined {
  const problem = result.problems.length > 0 ? new CommandFailure(ExitCode.NO, result.sentence) : undefined;
  return leaderFailure(result, isNamed) ?? problem;
}

/** The line that `--check` prints. In JSON, it has the same fields as an error. */
function summaryText({ options }: CommandContext, status: string, message: string): string {
  return `${options.output === "json" ? JSON.stringify({ status, message }) : message}\n`;
}

/** The lines between the table and the summary. They describe conditions that `--check` does not count as problems. */
async function linesBelowTable(context: CommandContext, result: Survey): Promise<string> {
  const { members } = result;
  const warnings = await warningsOf(context, result);
  const lines = warnings.map((warning) => (warning === undefined ? "" : `Warning: ${warning}.\n`));
  const notes = levelNotes(members).map((note) => `${note}\n`);
  const mayBeStale = !hasLeader(members) && members.some(({ report }) => report.up && !isUnformed(report));
  return `${mayBeStale ? STALE_ROWS : ""}${notes.join("")}${historyLine(members)}${lines.join("")}`;
}

/** Prints the warnings of `linesBelowTable` as notes, for the forms of output that have no table. */
async function noteWarnings(context: CommandContext, result: Survey): Promise<void> {
  for (const warning of [historyWarning(result.members), ...(await warningsOf(context, result))])
    if (warning !== undefined) await context.note(warning);
}

async function warningsOf(context: CommandContext, result: Survey): Promise<(string | undefined)[]> {
  const { members } = result;
  return [
    lockPauseWarning(members),
    ...levelWarnings(members),
    ...resourceWarnings(members),
    await openClusterWarning(context, result),
  ];
}

async function watch(context: CommandContext, refresh: () => Promise<string>): Promise<void> {
  const { io, options } = context;
  const start = io.stdout.isTerminal && options.output !== "json" ? CLEAR : "";
  for (;;) {
    const text = await io.orInterrupted(refresh());
    if (text === undefined) return;
    await io.stdout.write(`${start}${text}`);
    if (io.stdout.isClosed) return;
    const pause = sleep(processClock, WATCH_PAUSE_MS).then(() => "over");
    if ((await io.orInterrupted(pause)) === undefined) return;
  }
}

/** The text of one refresh of `--watch`. */
async function fullRefresh(context: CommandContext, survey: ClusterSurvey): Promise<string> {
  const result = await surveyOrProblem(survey);
  if (context.options.output !== "json") {
    const text =
      typeof result === "string"
        ? result
        : `${await wholeText(context, result)}${await linesBelowTable(context, result)}${result.sentence}`;
    return context.io.stdout.isTerminal ? `${text}\n` : `${text}\n\n`;
  }
  if (typeof result !== "string") return wholeText(context, result);
  await context.note(result);
  return "";
}

/** The line of one refresh of `--watch --check`. */
async function checkRefresh(
  context: CommandContext,
  survey: ClusterSurvey,
  isNamed: boolean,
): Promise<string> {
  const result = await surveyOrProblem(survey);
  if (typeof result === "string") return summaryText(context, "UNAVAILABLE", result);
  const failure = checkFailure(result, isNamed);
  if (failure === undefined) return summaryText(context, "OK", result.sentence);
  const { status, message } = failureReport(failure, undefined);
  return summaryText(context, status, message);
}

/** Returns a survey, or why there is none. Servers can stop during a survey, which must not end a watch. */
async function surveyOrProblem(survey: ClusterSurvey): Promise<Survey | string> {
  try {
    return await survey.take();
  } catch (error) {
    if (!(error instanceof KvUnavailableError)) throw error;
    return `The member list is unavailable: ${error.message}`;
  }
}

function wholeText({ options }: CommandContext, { members }: Survey): Promise<string> {
  return render(options.output, {
    json: () => clusterJson(members),
    table: () => clusterTable(members),
  });
}

function namedText({ options }: CommandContext, { named }: Survey): Promise<string> {
  return render(options.output, {
    json: () => named.map(reportJson),
    table: () => statusTable(named),
  });
}

function knowsLeader(report: ServerReport): boolean {
  return report.up && report.status.leader !== 0;
}
