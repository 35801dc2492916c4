import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { build } from "esbuild";
import { VERSION } from "../../src/base/version.ts";
import { FEATURE_LEVEL } from "../../src/kv/protocol/feature-level.ts";
import { ROOT } from "./child-programs.ts";

const REPLACEMENTS: Readonly<Record<string, readonly [find: string, replacement: string]>> = {
  "src/kv/protocol/feature-level.ts": [
    `const FEATURE_LEVEL = ${FEATURE_LEVEL};`,
    `const FEATURE_LEVEL = ${FEATURE_LEVEL + 1};`,
  ],
  "src/base/version.ts": [`VERSION = "${VERSION}"`, `VERSION = "9.9.9"`],
};

/**
 * Builds the `kv_server` of a version to come, which writes at the next level (`src/kv/protocol/feature-level.ts`).
 * @returns the program, in `directory`
 */
export async function nextVersion(directory: string): Promise<string> {
  const dist = join(directory, "dist");
  mkdirSync(dist);
  symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
  const changed = new Set<string>();
  await build({
    absWorkingDir: ROOT,
    entryPoints: ["src/cli/kv-server/program.ts"],
    outfile: join(dist, "kv-server.mjs"),
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node26",
    packages: "external",
    logLevel: "error",
    plugins: [
      {
        name: "next-version",
        setup({ onLoad }) {
          onLoad({ filter: /\.ts$/ }, ({ path }) => {
            const file = relative(ROOT, path);
            if (!(file in REPLACEMENTS)) return undefined;
            changed.add(file);
            return { contents: changedText(file), loader: "ts" };
          });
        },
      },
    ],
  });
  const expected = Object.keys(REPLACEMENTS);
  if (changed.size !== expected.length)
    throw new Error(`not all was changed, only ${[...changed].join(", ")}`);
  const program = join(directory, "kv_server.mjs");
  writeFileSync(
    program,
    `import { runServer } from "./dist/kv-server.mjs";\nawait runServer(process.argv);\n`,
  );
  return program;
}

function changedText(file: string): string {
  const [find, replacement] = REPLACEMENTS[file]!;
  const parts = readFileSync(join(ROOT, file), "utf8").split(find);
  if (parts.length !== 2) throw new Error(`"${find}" stands ${parts.length - 1} times in ${file}, not once`);
  return parts.join(replacement);
}
