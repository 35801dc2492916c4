import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { durationText } from "../../../base/duration.ts";
import { type DocumentState, partUnder } from "../../../kv/client/recipes/document-state.ts";
import type { ConventionName } from "../../../kv/document/conventions.ts";
import { quoteKey } from "../../../kv/document/document-error.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";
import { CommandEnd, CommandFailure, EXIT_INTERRUPTED, ExitCode } from "../../exit-codes.ts";
import type { JobEnd, JobRunner } from "../../job/job-runner.ts";
import { typedWords } from "../arguments/dashes.ts";
import type { CommandContext } from "../command-context.ts";
import { type Environment, type EnvironmentOptions, environmentOf } from "../job/document-environment.ts";
import { type FollowedDocument, followDocument, parseDocumentPrefix } from "../job/followed-document.ts";
import { requireOneCluster } from "../job/job-cluster.ts";
import { jobRunnerFor } from "../job/run-job.ts";

export interface RunOptions {
  /** The prefixes of the document. Later ones win. */
  readonly env?: readonly string[];
  readonly fallbackFile?: string;
  readonly convention?: ConventionName;
  readonly allow?: readonly string[];
  readonly omit?: readonly string[];
  readonly restart?: boolean;
  /** The quiet period that ends a burst of changes, in milliseconds. */
  readonly debounce?: number;
  /** The longest random delay of a restart, in milliseconds. */
  readonly jitter?: number;
  /** The time between SIGTERM and SIGKILL in a restart, in milliseconds. */
  readonly stopTimeout?: number;
}

const DEFAULT_STOP_TIMEOUT_MS = 30_000;

/** Runs a command with a document as its environment, and exits with the command's exit code. */
export async function run(
  context: CommandContext,
  command: readonly string[],
  options: RunOptions,
  typed: Command,
): Promise<void> {
  const wanted = checked(context, command, options, typed);
  await requireOneCluster(context);
  const runner = jobRunnerFor(context, command);
  let followed: FollowedDocument<Environment> | undefined;
  try {
    followed = await followDocument(context, {
      prefixes: wanted.prefixes,
      fallbackFile: options.fallbackFile,
      debounceMs: options.debounce,
      waitsForValid: false,
      convert: (document) => environmentOf(document, wanted),
      describeInvalid: (revision) =>
        `revision ${revision} is not applied, and the command keeps its variables`,
    });
    if (followed === undefined) throw new CommandEnd(EXIT_INTERRUPTED);
    const { value, state } = followed.latest!;
    await noteEmptyLayers(context, wanted.prefixes, state);
    const program = new Program(context, runner, value, options.jitter ?? 0);
    if (options.restart === true) void program.follow(followed, wanted);
    else await followed.close();
    const { code } = await program.run(options.stopTimeout ?? DEFAULT_STOP_TIMEOUT_MS);
    if (code !== 0) throw new CommandEnd(code);
  } finally {
    await followed?.close();
    runner.close();
  }
}

/** A layer may be empty on purpose, but its prefix may also be mistyped, or deleted by mistake. */
async function noteEmptyLayers(
  { note }: CommandContext,
  prefixes: readonly Buffer[],
  state: DocumentState,
): Promise<void> {
  const empty = prefixes.filter((prefix) => partUnder(prefix, state).length === 0);
  await Promise.all(empty.map((prefix) => note(`there are no keys under ${quoteKey(prefix)}`)));
}

function checked(
  context: CommandContext,
  command: readonly string[],
  {
    env = [],
    convention = "plain",
    allow = [],
    omit = [],
    restart,
    debounce,
    jitter,
    stopTimeout,
  }: RunOptions,
  typed: Command,
): EnvironmentOptions {
  const refuse = (problem: string): never => {
    throw new CommandFailure(ExitCode.USAGE, problem);
  };
  // Without the dashes, the command's own options could be taken for those of kv_client.
  if (command.length === 0 || typedWords(typed).at(-command.length - 1) !== "--")
    refuse("give a command after --, as in kv_client run --env shop/ -- ./server");
  if (env.length === 0 || env.includes(""))
    refuse("run needs --env with the prefix of a document, such as --env shop/");
  if (restart !== true && debounce !== undefined) refuse("--debounce needs --restart");
  if (restart !== true && jitter !== undefined) refuse("--jitter needs --restart");
  if (restart !== true && stopTimeout !== undefined) refuse("--stop-timeout needs --restart");
  const both = allow.find((name) => omit.includes(name));
  if (both !== undefined) refuse(`--allow and --omit both name ${both}; remove one of them`);
  const prefixes = env.map((prefix) => parseDocumentPrefix(prefix, context.options.hex));
  return { prefixes, convention, allow, omit, command };
}

/** A command that is restarted whenever its variables change. */
class Program {
  private readonly context: CommandContext;
  private readonly runner: JobRunner;
  /** The latest valid variables. */
  private environment: Environment;
  private readonly jitterMs: number;
  /** Set while a restart waits for its random delay. */
  private cancelRestart: (() => void) | undefined;
  /** Aborted when the running job's variables are outdated. */
  private outdated = new AbortController();

  constructor(context: CommandContext, runner: JobRunner, environment: Environment, jitterMs: number) {
    this.jitterMs = jitterMs;
    this.context = context;
    this.runner = runner;
    this.environment = environment;
  }

  /** Resolves when the command has exited by itself, or after the user has interrupted it. */
  async run(stopTimeoutMs: number): Promise<JobEnd> {
    for (;;) {
      this.outdated = new AbortController();
      const stop = this.outdated.signal;
      const overdue = new AbortController();
      let cancelKill = (): void => {};
      stop.addEventListener("abort", () => {
        cancelKill = processClock.after(stopTimeoutMs, () => {
          void this.context.note(
            `the command has not stopped within ${durationText(stopTimeoutMs)}, and is killed`,
          );
          overdue.abort();
        });
      });
      const end = await this.runner
        .run({ env: this.environment, stop, kill: overdue.signal, passesSignals: true })
        .finally(() => {
          cancelKill();
          this.cancelRestart?.();
          this.cancelRestart = undefined;
        });
      if (end.wasInterrupted || !stop.aborted) return end;
    }
  }

  /** Applies each valid version until the follower is closed. No problem with the store stops the command. */
  async follow(
    followed: FollowedDocument<Environment>,
    { prefixes, command: [name] }: EnvironmentOptions,
  ): Promise<void> {
    const { note } = this.context;
    try {
      for await (const { value, state, revision } of followed.versions((version) => version)) {
        if (isDeepStrictEqual(value, this.environment)) continue;
        this.environment = value;
        void noteEmptyLayers(this.context, prefixes, state);
        void note(`restarting ${name} for revision ${revision}`);
        this.cancelRestart ??= processClock.after(Math.random() * this.jitterMs, () => this.outdated.abort());
      }
    } catch (error) {
      await note(
        `${(error as Error).message}; the command keeps running, but is no longer restarted after a change`,
      );
    }
  }
}
