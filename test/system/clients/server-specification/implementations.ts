/**
 * Builds the four programs that implement spec.x. They have these commands:
 *
 * - `serve [NAME=NUMBER…]` serves with `SpecOptions`, and prints its TCP and UDP port.
 * - `send PORT PATH` makes one-way calls, one of SPEC_HOLD and 1,000 of SPEC_ADD, closes its connection and exits.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compile, Source } from "../../../../src/rpcgen/index.ts";
import { Bundles } from "../../../support/bundle.ts";
import { ROOT } from "../../../support/child-programs.ts";
import { GO_CLIENT, goCommand, pythonCommand } from "../../../support/languages.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, rpcgen } from "../../../support/stock-rpcgen.ts";

const FOLDER = "test/system/clients/server-specification";
const IDL = join(ROOT, FOLDER, "spec.x");

export type Language = "typescript" | "python" | "go" | "c";

/** An option that is left out has the server's default. `recursion` is Python's recursion limit. */
export type SpecOptions = Partial<
  Record<"record" | "buffered" | "connections" | "stallMs" | "stopMs" | "depth" | "recursion", number>
>;

function generate(target: "python" | "go"): string {
  return compile(new Source(readFileSync(IDL, "utf8"), IDL), { target, server: true });
}

const BUILDERS: Record<Language, (directory: string) => Promise<string[]>> = {
  async typescript() {
    const source = `${FOLDER}/program.ts`;
    return [process.execPath, (await Bundles.build([source])).pathOf(source)];
  },
  async python(directory) {
    writeFileSync(join(directory, "spec.py"), generate("python"));
    copyFileSync(join(ROOT, FOLDER, "program.py"), join(directory, "program.py"));
    return pythonCommand(join(directory, "program.py"));
  },
  go(directory) {
    mkdirSync(join(directory, "spec"));
    writeFileSync(join(directory, "spec/spec.go"), generate("go"));
    copyFileSync(join(ROOT, FOLDER, "program.go"), join(directory, "program.go"));
    const runtime = `require sundial.example/kv v0.0.0\nreplace sundial.example/kv => ${GO_CLIENT}\n`;
    writeFileSync(join(directory, "go.mod"), `module program\ngo 1.23\n${runtime}`);
    return goCommand(".", directory);
  },
  async c(directory) {
    const { xdr, dispatch } = rpcgen(IDL, directory);
    return [
      compileProgram(
        join(ROOT, FOLDER, "program.c"),
        compileGenerated([xdr, dispatch], directory),
        directory,
      ),
    ];
  },
};

const commands: Partial<Record<Language, Promise<string[]>>> = {};

let client: string | undefined;

/** Returns the path of the program from client.c, which is built on first use. */
export function stockClient(): string {
  if (client === undefined) {
    const directory = scratchDirectory();
    const generated = rpcgen(IDL, directory);
    const objects = compileGenerated([generated.xdr, generated.client], directory);
    client = compileProgram(join(ROOT, FOLDER, "client.c"), objects, directory);
  }
  return client;
}

/** Returns the command that runs a language's program, which is built on first use. */
export function commandOf(language: Language): Promise<string[]> {
  commands[language] ??= BUILDERS[language](scratchDirectory());
  return commands[language];
}
