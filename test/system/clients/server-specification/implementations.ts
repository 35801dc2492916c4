/**
 * Builds the four programs that implement spec.x. They have these commands:
 *
 * - `serve [NAME=NUMBER…]` serves with `SpecOptions`, and prints its TCP and UDP port. TypeScript also offers TLS if the
 *   variable SPEC_CERTS names a directory with a server's certificate.
 * - `send PORT PATH` makes one-way calls, one of SPEC_HOLD and 1,000 of SPEC_ADD, closes its connection and exits.
 * - `notify PORT` makes a one-way call of SPEC_POST for each input line `post`, and prints `posted`. At any other line, it
 *   closes its connection and exits.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { compile, Source } from "../../../../src/rpcgen/index.ts";
import { Bundles } from "../../../support/bundle.ts";
import { bundleForBuild, generateWithBuild } from "../../../support/bundle-for-build.ts";
import { ROOT } from "../../../support/child-programs.ts";
import { goCommand, pythonOfBuild } from "../../../support/languages.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, rpcgen } from "../../../support/stock-rpcgen.ts";

const FOLDER = "test/system/clients/server-specification";
const IDL = join(ROOT, FOLDER, "spec.x");

export type Language = "typescript" | "python" | "go" | "c";

/** An option that is left out has the server's default. */
export interface SpecOptions {
  readonly record?: number;
  readonly buffered?: number;
  readonly connections?: number;
  readonly stallMs?: number;
  readonly stopMs?: number;
  readonly depth?: number;
  /** Python's recursion limit. */
  readonly recursion?: number;
  /** 1 selects Go's `Concurrent`, or a plain `RpcServer` without UDP. */
  readonly concurrent?: number;
  /** The size of the data that the program keeps for itself. */
  readonly heapMib?: number;
  /** 1 makes TypeScript's handlers free a large argument, and reuse a large result. */
  readonly avoidsGarbage?: number;
  /** 1 makes TypeScript's program log each forced garbage collection. */
  readonly reportsForcedCollections?: number;
  /** 0 keeps the server out of rpcbind. */
  readonly register?: number;
  /** 1 takes the registration from a running server. */
  readonly replace?: number;
  /** 0 turns the duplicate request cache off. */
  readonly cache?: number;
  /** 1 accepts unknown enum values and trailing bytes. */
  readonly lenient?: number;
}

async function generate(target: "python" | "go", root: string | undefined): Promise<string> {
  if (root !== undefined) return generateWithBuild(root, IDL, `--target=${target}`, "--client", "--server");
  return compile(new Source(readFileSync(IDL, "utf8"), IDL), { target, server: true });
}

const BUILDERS: Record<Language, (directory: string, root?: string) => Promise<string[]>> = {
  async typescript(_directory, root) {
    const source = `${FOLDER}/program.ts`;
    if (root !== undefined) return bundleForBuild(join(ROOT, source), root);
    return [process.execPath, (await Bundles.build([source])).pathOf(source)];
  },
  async python(directory, root) {
    writeFileSync(join(directory, "spec.py"), await generate("python", root));
    copyFileSync(join(ROOT, FOLDER, "program.py"), join(directory, "program.py"));
    return pythonOfBuild(root ?? ROOT, join(directory, "program.py"));
  },
  async go(directory, root) {
    mkdirSync(join(directory, "spec"));
    writeFileSync(join(directory, "spec/spec.go"), await generate("go", root));
    copyFileSync(join(ROOT, FOLDER, "program.go"), join(directory, "program.go"));
    const module = join(root ?? ROOT, "clients", "go");
    const runtime = `require sundial.example/kv v0.0.0\nreplace sundial.example/kv => ${module}\n`;
    writeFileSync(join(directory, "go.mod"), `module program\ngo 1.27\n${runtime}`);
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

const commands: Record<string, Promise<string[]>> = {};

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

/**
 * Returns the command that runs a language's program, which is built on first use.
 * @param root  the build to use instead of this checkout's source
 */
export function commandOf(language: Language, root?: string): Promise<string[]> {
  const key = `${language} ${root}`;
  commands[key] ??= BUILDERS[language](scratchDirectory(), root);
  return commands[key];
}
