import { once } from "node:events";
import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { closing } from "../../base/closing.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { type Json, type JsonCodec, JsonPathError, Schema } from "../../json/index.ts";
import { beginRecord, endRecord } from "../../oncrpc/message/record-writer.ts";
import type { Source } from "../../rpcgen/index.ts";
import { type XdrReaderOptions, XdrWriter } from "../../xdr/index.ts";
import { SourceFiles } from "../rpcgen-ts/source-files.ts";
import { type CallFlags, connect } from "./connect.ts";
import { Exit, Failure } from "./failure.ts";
import { bytesIn, type Chunks, jsonIn } from "./text-input.ts";
import { decodeRecords, decodeValues } from "./values.ts";

/** The parsed flags of `rpcjson-ts`. Each subcommand accepts a subset. */
export interface Flags extends CallFlags {
  readonly with?: readonly string[];
  readonly include?: readonly string[];
  readonly define?: Readonly<Record<string, string>>;
  readonly format: "binary" | "hex" | "base64";
  readonly records?: true;
  readonly lenient?: true;
  readonly depthLimit: number;
  readonly text?: true;
  readonly pretty?: true;
}

const LENIENT: XdrReaderOptions = {
  allowNonZeroPadding: true,
  allowTrailingBytes: true,
  allowUnknownEnums: true,
};
/** The factor by which JSON input may exceed `--limit-mib`, because JSON is larger than the same value in XDR. */
const JSON_GROWTH = 4;

function readerOptions({ lenient, depthLimit }: Flags): XdrReaderOptions {
  return lenient ? { ...LENIENT, depthLimit } : { depthLimit };
}

async function schemaOf(file: string, flags: Flags): Promise<Schema> {
  const files = new SourceFiles(() => buffer(process.stdin));
  const sources: Source[] = [];
  for (const path of new Set([file, ...(flags.with ?? [])])) sources.push(await files.source(path));
  return new Schema(sources, {
    defines: flags.define ?? {},
    includeDirectories: flags.include ?? [],
    readFile: (path) => files.include(path),
    showText: flags.text === true,
  });
}

/** Returns the codec for `name`, which is a type, `PROCEDURE.result`, or `PROCEDURE` for its arguments. */
function codecOf(schema: Schema, name: string): JsonCodec {
  const [, procedure = name, part] = /^(.+)\.(args|result)$/.exec(name) ?? [];
  const isProcedure =
    part !== undefined || name.includes(".") || schema.procedures.some((one) => one.name === name);
  return isProcedure ? schema.procedure(procedure)[part === "result" ? "result" : "args"] : schema.type(name);
}

async function* inputAt(path: string): Chunks {
  try {
    yield* path === "-" ? process.stdin : createReadStream(path);
  } catch (error) {
    throw new Failure(Exit.USAGE, `cannot read ${path}: ${describeSystemError(error)}`);
  }
}

async function write(output: string | Uint8Array): Promise<void> {
  if (output.length > 0 && !process.stdout.write(output)) await once(process.stdout, "drain");
}

/** Formats a value as JSON. It also escapes DEL and the C1 control characters, which a terminal would interpret. */
function lineOf(value: Json, isPretty: boolean = process.stdout.isTTY): string {
  const text = JSON.stringify(value, undefined, isPretty ? 2 : undefined);
  return `${text.replace(/[\x7f-\x9f]/g, (control) => `\\u00${control.charCodeAt(0).toString(16)}`)}\n`;
}

export async function list(file: string, flags: Flags): Promise<void> {
  const { procedures, typeNames } = await schemaOf(file, flags);
  const lines = procedures.flatMap(({ program, prog, version, vers, signature, proc }, at) => [
    ...(procedures[at - 1]?.version === version
      ? []
      : [`program ${program} = ${prog}, version ${version} = ${vers}`]),
    `  ${signature} = ${proc}`,
  ]);
  await write([...lines, "types", ...typeNames.map((name) => `  ${name}`), ""].join("\n"));
}

export async function template(file: string, name: string, flags: Flags): Promise<void> {
  await write(lineOf(codecOf(await schemaOf(file, flags), name).template(), true));
}

export async function decode(file: string, name: string, input: string, flags: Flags): Promise<void> {
  const codec = codecOf(await schemaOf(file, flags), name);
  const chunks = flags.format === "binary" ? inputAt(input) : bytesIn(inputAt(input), flags.format);
  const lines: string[] = [];
  const pause = (): Promise<void> => write(lines.splice(0).join(""));
  await (flags.records ? decodeRecords : decodeValues)(chunks, {
    codec,
    xdr: readerOptions(flags),
    limitBytes: flags.limitMib * 2 ** 20,
    take: (value) => lines.push(lineOf(value, flags.pretty)),
    pause,
  }).finally(pause);
}

export async function encode(file: string, name: string, input: string, flags: Flags): Promise<void> {
  const codec = codecOf(await schemaOf(file, flags), name);
  const { format, records } = flags;
  if (format === "binary" && process.stdout.isTTY)
    throw new Failure(
      Exit.USAGE,
      "cannot write binary output to a terminal: redirect it, or use --format hex",
    );
  for await (const { value, line } of jsonIn(inputAt(input), JSON_GROWTH * flags.limitMib * 2 ** 20)) {
    const writer = new XdrWriter();
    const start = records ? beginRecord(writer) : undefined;
    try {
      codec.encode(writer, value);
    } catch (error) {
      throw error instanceof JsonPathError
        ? new Failure(Exit.MISFIT, `line ${line}: ${error.message}`)
        : error;
    }
    if (start !== undefined) endRecord(writer, start);
    const bytes = writer.take();
    await write(format === "binary" ? bytes : `${bytes.toString(format)}\n`);
  }
}

/** Calls a procedure once per JSON value, and prints each result. `json` is JSON text, `@FILE`, or `-` for stdin. */
export async function call(
  file: string,
  name: string,
  server: string,
  json: string,
  flags: Flags,
): Promise<void> {
  const procedure = (await schemaOf(file, flags)).procedure(name);
  const input = json === "-" || json.startsWith("@") ? inputAt(json.replace(/^@/, "")) : [Buffer.from(json)];
  await using connection = closing(await connect(server, procedure, flags, readerOptions(flags)));
  let calls = 0;
  let hasReader = true;
  for await (const { value } of jsonIn(input, JSON_GROWTH * flags.limitMib * 2 ** 20)) {
    if (!hasReader)
      throw new Failure(
        Exit.CALL_FAILED,
        `standard output was closed, so the calls stopped after value ${calls}`,
      );
    const line = lineOf(await connection.caller.call(procedure, value), flags.pretty);
    calls += 1;
    hasReader = await new Promise((resolve) => process.stdout.write(line, (error) => resolve(!error)));
  }
  if (calls === 0) throw new Failure(Exit.MISFIT, "the arguments are empty, so nothing was called");
}
