import { describeSystemError } from "../../../base/system-error.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, jsonData, parseData, quoteData } from "../data-text.ts";
import { type ImportSource, openSource } from "../import-export/import-source.ts";
import { Importer, type Wish } from "../import-export/importer.ts";
import { KeySet } from "../import-export/key-set.ts";
import { LeftOut } from "../import-export/left-out.ts";
import { LineError } from "../import-export/object-cutter.ts";
import { type InputPair, TOO_LARGE } from "../import-export/pair-file.ts";
import { render } from "../output/output-format.ts";
import { Progress } from "../output/progress.ts";

export interface ImportOptions {
  readonly prefix?: string;
  readonly addPrefix?: string;
  readonly deleteOthers?: boolean;
  readonly withExpiring?: boolean;
  readonly emptyValues?: boolean;
  readonly dryRun?: boolean;
}

const OF_GATEWAYS = Buffer.from("__sundial/");

export async function importPairs(
  context: CommandContext,
  file: string | undefined,
  options: ImportOptions,
): Promise<void> {
  const path = file === "-" ? undefined : file;
  const name = path ?? "standard input";
  if (options.deleteOthers === true && (options.prefix ?? options.addPrefix) === "")
    throw usage(
      "the prefix is empty, and that would delete keys everywhere; if that is meant, leave --prefix out",
    );
  let source: ImportSource | undefined;
  try {
    source = await openSource(context.io, path, parseData(options.prefix ?? "", context.options.hex));
    if (options.deleteOthers === true && source.isPiped)
      throw usage(
        "--delete-others needs a file or a directory: a pipe that breaks looks like a shorter list",
      );
    await new Import(context, source, options).run();
  } catch (error) {
    if (error instanceof LineError) throw usage(`${name}:${error.line}: ${error.message}`);
    if (!(error instanceof Error && "syscall" in error)) throw error;
    const what = Buffer.from("path" in error ? String(error.path) : name);
    throw usage(`cannot read ${quoteData(what, false)}: ${describeSystemError(error)}`);
  } finally {
    await source?.close();
  }
}

function usage(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.USAGE, problem);
}

/** Reads the input twice: to check it, and to write it. */
class Import {
  private readonly context: CommandContext;
  private readonly source: ImportSource;
  private readonly options: ImportOptions;
  private readonly prefix: Buffer;
  private readonly added: Uint8Array;
  private readonly keys = new KeySet();
  private readonly leftOut = new LeftOut();

  constructor(context: CommandContext, source: ImportSource, options: ImportOptions) {
    this.context = context;
    this.source = source;
    this.options = options;
    this.prefix = Buffer.from(parseData(options.prefix ?? options.addPrefix ?? "", context.options.hex));
    this.added = parseData(options.addPrefix ?? "", context.options.hex);
  }

  async run(): Promise<void> {
    const { context, options } = this;
    const { stderr } = context.io;
    const total = await Progress.of(stderr, "keys checked", (progress) => this.check(progress));
    if (total === 0 && (options.deleteOthers === true || this.leftOut.count > 0)) {
      await this.leftOut.tell(context);
      throw new CommandFailure(ExitCode.NO, "nothing written or deleted: the input has no key to put");
    }
    const kv = context.connect();
    const importer = new Importer(kv, options.dryRun === true ? (changes) => this.show(changes) : undefined);
    try {
      await Progress.of(stderr, "keys imported", (progress) => this.put(importer, progress, total));
      if (options.deleteOthers === true)
        await Progress.of(stderr, "keys compared", (progress) => this.deleteOthers(kv, importer, progress));
    } catch (error) {
      await importer.settled();
      const { written, deleted } = importer.counts;
      if (written + deleted > 0 && options.dryRun !== true)
        await context.note(
          `${written} written and ${deleted} deleted so far; the same command does the rest`,
        );
      throw error;
    }
    await this.leftOut.tell(context);
    await this.report(importer.counts);
  }

  private async *pairs(): AsyncGenerator<readonly InputPair[]> {
    const { added } = this;
    for await (const pairs of this.source.read(this.options.emptyValues === true))
      yield added.length === 0
        ? pairs
        : pairs.map((pair) => ({ ...pair, key: Buffer.concat([added, pair.key]) }));
  }

  /** Why a pair is left out, if it is. */
  private obstacleTo({ key, value, expires, unfit }: InputPair): string | undefined {
    const begins = (start: Buffer, at = 0): boolean =>
      start.length === 0 || start.equals(key.subarray(at, at + start.length));
    if (!begins(this.prefix))
      return "what does not begin with --prefix (--add-prefix puts something before each key)";
    if (key[this.added.length] === OF_GATEWAYS[0] && begins(OF_GATEWAYS, this.added.length))
      return "the records of gateways to etcd";
    if (expires === true && this.options.withExpiring !== true)
      return "what had a lease (--with-expiring takes it)";
    if (key.length > KV_KEY_MAX) return `what has a key of more than ${KV_KEY_MAX} bytes`;
    return value.length > KV_VALUE_MAX ? TOO_LARGE : unfit;
  }

  /** @returns how many pairs there are to put */
  private async check(progress: Progress): Promise<number> {
    let total = 0;
    for await (const pairs of this.pairs()) {
      for (const pair of pairs) {
        const { key, line, hasFlags } = pair;
        if (!this.keys.add(key)) throw new LineError(line, `the key ${quoteData(key, false)} is there twice`);
        const obstacle = this.obstacleTo(pair);
        if (obstacle === undefined) total += 1;
        if (obstacle !== undefined || hasFlags === true)
          this.leftOut.add(obstacle ?? "the flags, but not the values, of", key);
      }
      progress.add(pairs.length);
    }
    return total;
  }

  private async put(importer: Importer, progress: Progress, total: number): Promise<void> {
    let done = 0;
    for await (const pairs of this.pairs()) {
      const wishes = pairs.filter((pair) => this.obstacleTo(pair) === undefined);
      await importer.add(wishes);
      done += wishes.length;
      progress.add(wishes.length, done / total);
    }
    await importer.flush();
  }

  private async deleteOthers(kv: KvClient, importer: Importer, progress: Progress): Promise<void> {
    for await (const { entries } of kv.entries({ prefix: this.prefix })) {
      const wishes: Wish[] = [];
      for (const { key, modRevision, lease } of entries) {
        if (this.keys.has(key)) continue;
        if (lease !== undefined) this.leftOut.add("of the deletion what expires, such as locks", key);
        else if (!this.source.canHave(key.subarray(this.prefix.length)))
          this.leftOut.add("of the deletion what cannot be a file there", key);
        else wishes.push({ key, value: undefined, modRevision });
      }
      await importer.add(wishes);
      progress.add(entries.length);
    }
    await importer.flush();
  }

  private show(changes: readonly Wish[]): Promise<void> {
    const {
      io,
      options: { hex, output },
    } = this.context;
    const lines = changes.map(({ key, value }) => {
      const change = value === undefined ? "delete" : "put";
      return output === "json"
        ? JSON.stringify({ change, ...jsonData("key", key, hex) })
        : `${change}\t${formatData(key, hex)}`;
    });
    return io.stdout.write(`${lines.join("\n")}\n`);
  }

  private async report(counts: Importer["counts"]): Promise<void> {
    const { io, options } = this.context;
    const { written, unchanged, deleted } = counts;
    const [{ dryRun = false }, { count: leftOut }] = [this.options, this.leftOut];
    const would = dryRun ? " would be" : "";
    const text = await render(options.output, {
      simple: () =>
        `${dryRun ? "dry run:" : "OK"} ${written}${would} written, ${unchanged} unchanged, ${deleted}${would} deleted\n`,
      json: () => ({ status: "OK", ...counts, leftOut, dryRun }),
      table: () => ({
        titles: [">WRITTEN", ">UNCHANGED", ">DELETED"],
        rows: [[written, unchanged, deleted].map(String)],
      }),
    });
    io.stdout.reportWrite();
    await io.stdout.write(text);
  }
}
