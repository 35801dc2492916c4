/** Generates code for Python and Go, and makes `peer.py` and `peer.go` ready to run with it. */
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { type CompileOptions, compile, Source } from "../../../../src/rpcgen/index.ts";
import { ROOT } from "../../../support/child-programs.ts";
import { GO_CLIENT, goCommand, pythonCommand } from "../../../support/languages.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

export type Language = "python" | "go";

export interface Peer {
  readonly command: readonly string[];
  readonly directory: string;
  /** What it calls the types of a file, in their order. */
  readonly types: ReadonlyMap<string, readonly string[]>;
}

const HERE = join(ROOT, "test", "system", "clients", "stubs");

export function readFile(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, "utf8") : undefined;
}

export async function buildPeer(target: Language, files: readonly string[]): Promise<Peer> {
  const directory = scratchDirectory();
  const isGo = target === "go";
  const types = new Map<string, string[]>();
  const fingerprint = join(scratchDirectory(), "fingerprint.x");
  writeFileSync(fingerprint, "typedef unsigned fingerprint[2];");
  // What some of the files take from elsewhere.
  const imports: Readonly<Record<string, CompileOptions["imports"]>> = {
    importing: { "included.x": "included", fingerprint: isGo ? "peer/fingerprint" : "fingerprint" },
    circletwo: { "circle-one.x": "one", "circle-two.x": "two" },
    niscallback: { "nis.x": "nis" },
  };
  for (const file of [...files, fingerprint]) {
    const name = basename(file, ".x").replace(/[-_]/g, "");
    const code = compile(new Source(readFile(file)!, file), {
      target,
      readFile,
      imports: imports[name] ?? {},
    });
    if (isGo) mkdirSync(join(directory, name));
    writeFileSync(join(directory, isGo ? `${name}/${name}.go` : `${name}.py`), code);
    types.set(
      file,
      [...code.matchAll(/^(?:def read_|func Read)(\w+)/gm)].map(([, type]) => `${name}.${type}`),
    );
  }
  const peer = isGo ? "peer.go" : "peer.py";
  copyFileSync(join(HERE, peer), join(directory, peer));
  if (!isGo) return { command: pythonCommand(join(directory, peer)), directory, types };
  const all = [...types.values()].flat();
  const packages = [...new Set(all.map((type) => `import "peer/${type.split(".")[0]}"\n`))];
  const rows = all.map(
    (type) => `"${type}": codec(${type.replace(".", ".Read")}, ${type.replace(".", ".Write")}),\n`,
  );
  const table = `var codecs = map[string]func([]byte) (string, error){\n${rows.join("")}}\n`;
  writeFileSync(join(directory, "codecs.go"), `package main\n${packages.join("")}${table}`);
  const runtime = `require sundial.example/kv v0.0.0\nreplace sundial.example/kv => ${GO_CLIENT}\n`;
  writeFileSync(join(directory, "go.mod"), `module peer\ngo 1.27\n${runtime}`);
  return { command: await goCommand(".", directory), directory, types };
}
