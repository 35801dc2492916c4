import { isUtf8 } from "node:buffer";
import type { KvBatch, KvChange } from "../../../kv/client/watches/watch.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { JobOptions, JobRunner } from "../../job/job-runner.ts";
import type { CommandContext } from "../command-context.ts";
import { quoteData } from "../data-text.ts";
import { changeLines } from "../output/change-lines.ts";
import { RetryPause } from "./retry-pause.ts";
import { jobRunnerFor } from "./run-job.ts";

/** The largest value passed in an environment variable. Linux allows 128 KiB with the name; base64 adds a third. */
const VARIABLE_MAX_BYTES = 1 << 16;

export interface WatchRunsOptions {
  /** If true, the command runs once for the initial state and once for each batch. Otherwise, it runs for each change. */
  readonly isBatched: boolean;
  /** Whether the watch begins with the existing keys. */
  readonly hasState: boolean;
  /**
   * If true, the command only needs the latest value of each key, so a failed run is repeated while the watch goes on.
   * Otherwise, it must not skip a change, so a failure ends the watch.
   */
  readonly followsState: boolean;
}

/** The changes for one run of the command. */
interface Run {
  /** `single` is one change. The other kinds are the values of SUNDIAL_KIND with `--batch`. */
  readonly kind: "single" | "state" | "changes";
  readonly revision: number;
  readonly changes: readonly KvChange[];
  readonly position: string;
}

/** Runs the command of a watch for its changes. */
export class WatchRuns {
  /** The position up to which the command has dealt with every change, if there is one yet. */
  position: string | undefined;
  private readonly context: CommandContext;
  private readonly options: WatchRunsOptions;
  private readonly runner: JobRunner;
  private readonly retry = new RetryPause();
  /** The runs to repeat, by `subjectOf`. */
  private readonly failed = new Map<string, Run>();
  /** The pages of the initial state, which a batched command gets in one run. */
  private readonly state: KvBatch["changes"][] = [];
  /** The position that is reached when no failed run is left. */
  private latest: string | undefined;

  constructor(context: CommandContext, command: readonly string[], options: WatchRunsOptions) {
    this.context = context;
    this.options = options;
    this.runner = jobRunnerFor(context, command);
  }

  /** Resolves when the batches end, or the user interrupts. */
  async follow(batches: AsyncIterator<KvBatch, void>): Promise<void> {
    let pending: Promise<IteratorResult<KvBatch, void>> | undefined;
    for (;;) {
      pending ??= batches.next();
      const next = await this.context.io.orInterrupted(this.retry.or(pending));
      if (next === "retry") {
        for (const run of [...this.failed.values()]) if (!(await this.run(run))) return;
        continue;
      }
      if (next?.value === undefined) return;
      pending = undefined;
      const batch = next.value;
      for (const run of this.runsOf(batch)) {
        this.latest = run.position;
        if (!(await this.run(withFailed(this.failed.get(subjectOf(run)), run)))) return;
      }
      if (batch.kind !== "state" || !this.options.isBatched) this.latest = batch.position;
      if (this.failed.size === 0) this.position = this.latest;
    }
  }

  close(): void {
    this.runner.close();
  }

  private runsOf({ kind, revision, changes, position }: KvBatch): Run[] {
    const { isBatched, hasState } = this.options;
    if (!isBatched)
      return changes.map((change) => ({
        kind: "single",
        revision: change.modRevision,
        changes: [change],
        position: change.position,
      }));
    if (kind === "state") this.state.push(changes);
    if (kind === "ready" && hasState)
      return [{ kind: "state", revision, changes: this.state.splice(0).flat(), position }];
    return kind === "changes" ? [{ kind, revision, changes, position }] : [];
  }

  /** Returns false if the user has interrupted the run. */
  private async run(run: Run): Promise<boolean> {
    const { failed } = this;
    failed.delete(subjectOf(run));
    // A watch that resumes from this position must not skip another key whose run has failed.
    const position = failed.size === 0 ? this.latest : this.position;
    const { env, input } = this.jobOf(run);
    const { code, how, wasInterrupted } = await this.runner.run({
      input,
      env: { ...env, SUNDIAL_POSITION: position },
    });
    if (wasInterrupted) return false;
    if (code === 0) {
      this.position = position;
      if (failed.size === 0) this.retry.reset();
      return true;
    }
    const key = run.kind === "single" ? `${quoteData(run.changes[0]!.key, false)} at ` : "";
    const problem = `the command for ${key}revision ${run.revision} ended with ${how}`;
    if (!this.options.followsState) throw new CommandFailure(ExitCode.NO, problem, "COMMAND_FAILED");
    failed.set(subjectOf(run), run);
    await this.context.note(`${problem}; ${this.retry.schedule()}`);
    return true;
  }

  private jobOf({ kind, revision, changes }: Run): Required<Pick<JobOptions, "env" | "input">> {
    if (kind === "single") return { env: variablesOf(changes[0]!), input: changes[0]!.value };
    const { options } = this.context;
    return {
      env: { SUNDIAL_KIND: kind, SUNDIAL_REVISION: String(revision) },
      // Join bytes, because the whole state may exceed the maximum length of a string.
      input: Buffer.concat(changes.map((change) => Buffer.from(changeLines([change], options)))),
    };
  }
}

/** Names what a run deals with: one key, or all watched keys. A later run with the same subject replaces a failed run. */
function subjectOf({ kind, changes }: Run): string {
  return kind === "single" ? changes[0]!.key.toString("latin1") : "";
}

/** Adds the changes of a failed run to the run that replaces it, and keeps only the last change of each key. */
function withFailed(failed: Run | undefined, run: Run): Run {
  if (failed === undefined || run.kind === "single") return run;
  const all = [...failed.changes, ...run.changes];
  const last = new Map(all.map((change) => [change.key.toString("latin1"), change]));
  const changes = all.filter((change) => last.get(change.key.toString("latin1")) === change);
  if (failed.kind === "changes") return { ...run, changes };
  const state = changes
    .filter(({ kind }) => kind !== "delete")
    .map((change): KvChange => ({ ...change, kind: "state" }))
    .sort((one, other) => Buffer.compare(one.key, other.key));
  return { ...run, kind: "state", changes: state };
}

/** Returns the environment variables that describe a change to the command that `watch` runs. */
function variablesOf({ kind, key, value, modRevision }: KvChange): Record<string, string | undefined> {
  return {
    SUNDIAL_KIND: kind,
    SUNDIAL_REVISION: String(modRevision),
    SUNDIAL_KEY: textOf(key),
    SUNDIAL_KEY_BASE64: key.toString("base64"),
    SUNDIAL_VALUE: kind === "delete" ? undefined : textOf(value),
    SUNDIAL_VALUE_BASE64:
      kind === "delete" || value.length > VARIABLE_MAX_BYTES ? undefined : value.toString("base64"),
  };
}

/** Returns the bytes as text, or undefined if an environment variable cannot hold them unchanged. */
function textOf(bytes: Buffer): string | undefined {
  return bytes.length <= VARIABLE_MAX_BYTES && isUtf8(bytes) && !bytes.includes(0)
    ? bytes.toString()
    : undefined;
}
