import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, readFile, rm, rmdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { JobProcesses } from "../../../base/os/job-processes.ts";
import { IS_WINDOWS } from "../../../base/os/platform.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { startsWith } from "../../../kv/bulk/base/key-prefix.ts";
import type { DocumentValue } from "../../../kv/document/document.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData } from "../data-text.ts";
import { failureReport } from "../output/failure-report.ts";
import { render } from "../output/output-format.ts";
import type { Table } from "../output/table.ts";
import { putTyped } from "../typed-put.ts";
import { withCondition } from "../write-condition.ts";

const NEWLINE = 0x0a;
const BOM = Buffer.from("\ufeff");
/** An editor that exits within this time is assumed to have forked into the background. */
const FORKED_MS = 1_000;
const WAIT_ADVICE = 'some editors need an option to wait, as in EDITOR="code --wait"';

export async function edit(
  context: CommandContext,
  keyText: string,
  { type }: { readonly type?: DocumentValue["kind"] },
): Promise<void> {
  const { hex, output } = context.options;
  const key = parseData(keyText, hex);
  const kv = context.connect();
  const entry = await kv.entry(key, { values: true });
  const old = entry?.value ?? Buffer.alloc(0);
  // The file is named after the key, because editors detect the syntax from the extension.
  const name = /\w[\w.-]{0,60}$/.exec(keyText)?.[0] ?? "value";
  const file = await mkdtemp(join(tmpdir(), "kv_client-"))
    .then(async (directory) => {
      await writeFile(join(directory, name), old, { mode: 0o600 });
      return join(directory, name);
    })
    .catch(throwFileFailure("a temporary file could not be written"));
  let revision: number | undefined;
  let hasUnsavedEdits = true;
  let isQuiet = false;
  const processes = JobProcesses.marked(randomUUID());
  const openedMs = performance.now();
  try {
    const failure = await runEditor(file, processes.variables);
    const saved = await readFile(file).catch(throwFileFailure("the file could not be read"));
    const value = withoutAddedNewline(withoutAddedBom(saved, old), old);
    hasUnsavedEdits = !value.equals(old);
    isQuiet = !hasUnsavedEdits && failure === undefined;
    if (failure !== undefined) throw new CommandFailure(ExitCode.NO, `nothing written: ${failure}`);
    const keepLease = entry?.lease !== undefined;
    const ifRevision = entry?.modRevision ?? 0;
    // An unchanged text can still get another type.
    if (hasUnsavedEdits || (type !== undefined && entry !== undefined)) {
      const writing =
        type === undefined
          ? withCondition(key, hex, ifRevision, (condition) =>
              kv.put(key, value, { ...condition, keepLease }),
            )
          : putTyped(kv, Buffer.from(key), value, type, { ifRevision, keepLease });
      revision = (await context.io.orInterrupted(writing))?.revision;
      if (revision === undefined)
        throw new CommandFailure(
          ExitCode.UNAVAILABLE,
          "interrupted: the value may or may not have been written",
          "UNCERTAIN",
        );
    }
    hasUnsavedEdits = false;
  } catch (error) {
    if (!hasUnsavedEdits) throw error;
    const { exitCode, message, status } = failureReport(error, undefined);
    throw new CommandFailure(exitCode, `${message}; what you typed is in ${file}`, status);
  } finally {
    const mayBeOpen = isQuiet && (performance.now() - openedMs < FORKED_MS || processes.list().length > 0);
    if (mayBeOpen) await context.note(`the editor may still be open, so ${file} was kept; ${WAIT_ADVICE}`);
    else if (isQuiet) await clearUnchanged(context, file);
    else if (!hasUnsavedEdits) await clear(context, file);
  }
  if (revision !== undefined) context.io.stdout.reportWrite();
  const outcome = revision === undefined ? "not changed" : "OK";
  const json = (): unknown => ({ status: "OK", changed: revision !== undefined, revision });
  const table = (): Table => ({ titles: ["RESULT"], rows: [[outcome]] });
  await context.io.stdout.write(await render(output, { simple: () => `${outcome}\n`, json, table }));
}

/**
 * Removes the unchanged temporary file, but keeps its directory. The editor may have handed the file to a window that
 * was already open, and that window needs the directory to save.
 */
async function clearUnchanged({ note }: CommandContext, file: string): Promise<void> {
  await rm(file, { force: true });
  await note(`if the editor is still open, it saves to ${file} and not to the store; ${WAIT_ADVICE}`);
}

/** Removes the temporary file, and its directory if that is then empty. A leftover swap file may hold user edits. */
async function clear({ note }: CommandContext, file: string): Promise<void> {
  await rm(file, { force: true });
  await rmdir(dirname(file)).catch(() => note(`the editor has left files in ${dirname(file)}`));
}

/** Runs the user's editor on a file. Returns an error message, or undefined if the editor succeeded. */
async function runEditor(file: string, variables: NodeJS.ProcessEnv): Promise<string | undefined> {
  const editor = process.env["VISUAL"] || process.env["EDITOR"] || (IS_WINDOWS ? "notepad" : "vi");
  // Ctrl-C is meant for the editor, so both this process and the shell in between must survive it.
  const ignore = (): void => {};
  process.on("SIGINT", ignore);
  try {
    const options = { stdio: "inherit", env: { ...process.env, ...variables } } as const;
    const child = IS_WINDOWS
      ? spawn(`${editor} "${file}"`, { ...options, shell: true })
      : spawn("sh", ["-c", `trap : INT; ${editor} "$1"`, "sh", file], options);
    const [code, signal] = await once(child, "exit");
    if (code === 127) return `the editor "${editor}" was not found; set VISUAL or EDITOR`;
    return code === 0 ? undefined : `the editor ended with ${signal ?? `exit code ${code}`}`;
  } finally {
    process.off("SIGINT", ignore);
  }
}

function withoutAddedBom(value: Buffer, old: Buffer): Buffer {
  return startsWith(value, BOM) && !startsWith(old, BOM) ? value.subarray(BOM.length) : value;
}

function withoutAddedNewline(value: Buffer, old: Buffer): Buffer {
  const isAdded = value.at(-1) === NEWLINE && old.at(-1) !== NEWLINE;
  return isAdded ? value.subarray(0, value.at(-2) === 0x0d ? -2 : -1) : value;
}

function throwFileFailure(problem: string): (error: unknown) => never {
  return (error) => {
    throw new CommandFailure(ExitCode.OUTPUT_FAILED, `${problem}: ${describeSystemError(error)}`);
  };
}
