/** The file in which live settings keep their last valid state (rules 21.9 and 21.10). */
import type { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { constants, type Stats } from "node:fs";
import { mkdir, open, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { closing } from "../../../base/closing.ts";
import { syncFile } from "../../../base/os/sync.ts";
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { TaskChain } from "../../../base/task-chain.ts";
import { ArgumentError } from "../arguments/argument-error.ts";
import { type DocumentState, partUnder } from "./document-state.ts";

export type Warn = (message: string, code: string) => void;

/** One line of the file, which has the keys under one prefix. All bytes are in base64. */
interface Layer {
  readonly sundialSettings: number;
  readonly prefix: string;
  readonly pairs: readonly (readonly [key: string, value: string])[];
}

const MARKER = '{"sundialSettings":';
const VERSION = 1;
const WRITABLE_BY_EVERYONE = 0o002;

export class FallbackFile {
  private readonly path: string;
  private readonly prefixes: readonly Buffer[];
  private readonly onWarning: Warn;
  private readonly writes = new TaskChain();
  private newest: DocumentState | undefined;

  constructor(path: string, prefixes: readonly Buffer[], onWarning: Warn) {
    // The program may change its directory later.
    this.path = resolve(path);
    this.prefixes = prefixes;
    this.onWarning = onWarning;
  }

  /**
   * Returns the saved state, or undefined if there is none that can be used.
   * @throws ArgumentError if the path has a file of another kind
   */
  async read(): Promise<DocumentState | undefined> {
    try {
      // Without O_NONBLOCK, opening a named pipe would wait for a writer.
      await using file = closing(await open(this.path, constants.O_RDONLY | constants.O_NONBLOCK));
      const stats = await file.stat();
      const text = stats.isFile() ? await file.readFile("utf8") : undefined;
      if (text === "") return undefined;
      if (!text?.startsWith(MARKER))
        throw new ArgumentError(
          `the fallback file ${this.path} exists, and is not a copy of settings; name a new file, which the client will write`,
        );
      requirePrivate(stats);
      return this.parse(text);
    } catch (error) {
      if (error instanceof ArgumentError) throw error;
      if (errnoOf(error) !== "ENOENT") this.warn(`is not used: ${describeSystemError(error)}`);
      return undefined;
    }
  }

  /** Replaces the file after any earlier write, unless a newer state has arrived by then. A failure is logged. */
  save(state: DocumentState): Promise<void> {
    this.newest = state;
    return this.writes
      .run(() => (state === this.newest ? this.write(state) : undefined))
      .catch((error: unknown) => this.warn(`could not be written: ${describeSystemError(error)}`));
  }

  /** Resolves when the pending writes have ended. */
  idle(): Promise<void> {
    return this.writes.idle();
  }

  /** @param problem  the rest of a sentence whose subject is the file */
  warn(problem: string): void {
    this.onWarning(`the fallback file ${this.path} ${problem}`, "SUNDIAL_FALLBACK_FILE");
  }

  private async write(state: DocumentState): Promise<void> {
    const text = this.prefixes.map((prefix) => lineOf(prefix, state)).join("");
    const unfinished = `${this.path}.${randomUUID()}.tmp`;
    await mkdir(dirname(this.path), { recursive: true, mode: 0o700 });
    try {
      {
        await using file = closing(await open(unfinished, "wx", 0o600));
        await file.writeFile(text);
        await syncFile(file);
      }
      await rename(unfinished, this.path);
    } catch (error) {
      await rm(unfinished, { force: true });
      throw error;
    }
  }

  private parse(text: string): DocumentState {
    const layers = unlessDamaged(() =>
      text
        .trimEnd()
        .split("\n")
        .map((line): Layer => ({ ...JSON.parse(line) })),
    );
    if (layers.some(({ sundialSettings }) => sundialSettings !== VERSION))
      throw new Error("it has the format of another release");
    if (
      layers.map(({ prefix }) => prefix).join() !== this.prefixes.map((one) => one.toString("base64")).join()
    )
      throw new Error("it has the settings of another prefix");
    const pairsOf = ({ prefix, pairs }: Layer): [string, string][] =>
      pairs.map(([key, value]) => [atob(prefix) + atob(key), atob(value)]);
    const values = unlessDamaged(() => new Map(layers.flatMap(pairsOf)));
    return [...values.keys()].sort().map((key) => ({ key, value: values.get(key)! }));
  }
}

function lineOf(prefix: Buffer, state: DocumentState): string {
  const layer: Layer = {
    sundialSettings: VERSION,
    prefix: prefix.toString("base64"),
    pairs: partUnder(prefix, state).map(({ key, value }) => [btoa(key.slice(prefix.length)), btoa(value)]),
  };
  return `${JSON.stringify(layer)}\n`;
}

/** Replaces the parser's error, which may quote the file's content. */
function unlessDamaged<Result>(parse: () => Result): Result {
  try {
    return parse();
  } catch {
    throw new Error("it is damaged");
  }
}

/** A group may write the file, because Kubernetes grants that on a volume with `fsGroup`. Windows has no such owners. */
function requirePrivate({ uid, mode }: Stats): void {
  const ownUid = process.geteuid?.();
  if (ownUid === undefined) return;
  if (uid !== ownUid && uid !== 0) throw new Error(`it belongs to another user (${uid})`);
  if ((mode & WRITABLE_BY_EVERYONE) !== 0) throw new Error("every user can write it");
}
