import { copyFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import type { Model } from "../../../src/rpcgen/resolve/model.ts";
import { runProgram } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, rpcgen } from "../../support/stock-rpcgen.ts";
import { cSource } from "./c-source.ts";

const C = join(dirname(fileURLToPath(import.meta.url)), "c");

/** The bytes of a value in hex digits, and the value as `ValueText` writes it. */
export interface Exchanged {
  readonly hex: string;
  readonly text: string;
}

/** What C says to bytes or to a value: it takes them, or refuses, or leaves bytes over. */
export type Answer = Exchanged | "refused" | "trailing";

/** `c/exchange.c` for one `.x` file: values go to the routines of stock rpcgen and libtirpc, and come from them. */
export class CExchange {
  private readonly program: string;

  /** @param idl  the path of the `.x` file */
  constructor(idl: string, model: Model) {
    const directory = scratchDirectory();
    const { header, xdr } = rpcgen(idl, directory);
    copyFileSync(join(C, "exchange.h"), join(directory, "exchange.h"));
    const values = join(directory, "values.c");
    writeFileSync(values, cSource(basename(header), model));
    // rpcgen writes "bool" for the elements of an array that it reads in place, and no header declares it.
    const objects = compileGenerated([xdr, values], directory, "-O0", ["-Dbool=bool_t"]);
    this.program = compileProgram(join(C, "exchange.c"), [join(C, "random-values.c"), ...objects], directory);
  }

  /**
   * Random values that C makes and encodes, one for each name of a type.
   * @param excess  how much longer than its bound the outermost sequence with one is to be
   */
  make(types: readonly string[], seed: number, excess?: number): Promise<Answer[]> {
    const args = excess === undefined ? [] : [String(excess)];
    return this.run(["make", String(seed), ...args], types);
  }

  /** What C makes of bytes, given as the name of a type and hex digits. */
  read(values: readonly { readonly type: string; readonly hex: string }[]): Promise<Answer[]> {
    return this.run(
      ["read"],
      values.map(({ type, hex }) => `${type} ${hex}`),
    );
  }

  private async run(args: readonly string[], lines: readonly string[]): Promise<Answer[]> {
    const { exitCode, stdout, stderr } = await runProgram(this.program, args, `${lines.join("\n")}\n`);
    assert.equal([exitCode, stderr], [0, ""], `exchange ${args.join(" ")}`);
    const answers = stdout.split("\n").slice(0, -1);
    assert.is(answers.length, lines.length);
    return answers.map((line) => {
      if (line === "refused" || line === "trailing") return line;
      const [hex = "", text = ""] = line.split(" ");
      return { hex, text };
    });
  }
}
