import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, run } from "../../support/child-programs.ts";

export interface CompileOptions {
  /** Whether to write JavaScript beside the sources. Default: false. */
  readonly emit?: boolean;
  /** The compiler option of this name. It is not part of `strict`, so users have it either way. Default: true. */
  readonly exactOptionalPropertyTypes?: boolean;
}

/**
 * Compiles a directory as the project of a strict user, who has the types of Node.
 * @returns the compiler's messages
 */
export async function compileProject(directory: string, options: CompileOptions = {}): Promise<string> {
  const { emit = false, exactOptionalPropertyTypes = true } = options;
  const config = {
    extends: join(ROOT, "tsconfig.json"),
    compilerOptions: {
      noEmit: !emit,
      exactOptionalPropertyTypes,
      paths: {},
      typeRoots: [join(ROOT, "node_modules", "@types")],
      declaration: false,
      isolatedDeclarations: false,
    },
    include: ["*.ts"],
    exclude: [],
  };
  writeFileSync(join(directory, "package.json"), JSON.stringify({ type: "module" }));
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(config));
  const tsc = join(ROOT, "node_modules", ".bin", "tsc");
  // Each thread would resolve the same types again.
  const { stdout, stderr } = await run([tsc, "-p", directory, "--pretty", "false", "--singleThreaded"]);
  return stdout + stderr;
}

/**
 * Compiles files that have one use of a type on each line, as in `export const NAME = …`.
 * @returns the compiler's messages, each preceded by the name of its use
 */
export async function compileUses(directory: string): Promise<string[]> {
  const complaints = (await compileProject(directory)).split(/\n(?! )/).filter((one) => one !== "");
  return complaints.map((complaint) => {
    const at = /(\w+\.ts)\((\d+),/.exec(complaint);
    if (at === null) return complaint;
    const line = readFileSync(join(directory, at[1]!), "utf8").split("\n")[Number(at[2]) - 1];
    return `${/const (\w+)/.exec(line!)?.[1]}: ${complaint}`;
  });
}
