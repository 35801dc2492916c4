import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { build } from "esbuild";
import { VERSION } from "../../src/base/version.ts";
import { KV_DELETE, KV_PUT, type KvDeleteArgs, type KvPutRes } from "../../src/kv/gen/kv.ts";
import { FEATURE_LEVEL } from "../../src/kv/protocol/feature-level.ts";
import type { Procedure } from "../../src/oncrpc/procedure.ts";
import { ROOT } from "./child-programs.ts";

/** What that version calls itself. */
export const NEXT_SOFTWARE = "sundial 9.9.9";

/** A write that only the next version has: it gives its key the value "planted". */
export const KV_PLANTED: Procedure<KvDeleteArgs, KvPutRes> = {
  ...{ name: "KV_PLANTED", prog: KV_DELETE.prog, vers: KV_DELETE.vers, proc: 99 },
  args: KV_DELETE.args,
  result: KV_PUT.result,
};

/** All that a new command needs besides its `.x` file, as texts that go before others in the source. */
const ADDITIONS: Readonly<Record<string, readonly (readonly [before: string, added: string])[]>> = {
  "src/kv/gen/kv.ts": [
    [
      "export const KV_DELETE: ",
      `export const KV_PLANTED = { name: "KV_PLANTED", prog: 0x20004b56, vers: 1, proc: 99, args: kvDeleteArgsCodec, result: kvPutResCodec };\n`,
    ],
  ],
  "src/kv/protocol/procedures.ts": [
    ["export const PROCEDURES", 'import { KV_PLANTED } from "../gen/kv.ts";\n'],
    [
      "null: {\n    call: KV_NULL",
      `planted: { call: KV_PLANTED, route: "log", touches: writesKey, again: "inSession", cost: costs.none, since: ${FEATURE_LEVEL + 1} },\n`,
    ],
  ],
  "src/kv/native/state/writes.ts": [
    [
      "put: {\n    decide",
      `planted: {
        decide: (store, { key }) => WRITES.put.decide(store, { key, value: Buffer.from("planted"), condition: { when: 0 } }),
        get remembered() { return WRITES.put.remembered; },
      },\n`,
    ],
  ],
};

const REPLACEMENTS: Readonly<Record<string, readonly [find: string, replacement: string]>> = {
  "src/kv/protocol/feature-level.ts": [
    `const FEATURE_LEVEL = ${FEATURE_LEVEL};`,
    `const FEATURE_LEVEL = ${FEATURE_LEVEL + 1};`,
  ],
  "src/base/version.ts": [`VERSION = "${VERSION}"`, `VERSION = "9.9.9"`],
};

/**
 * Builds the `kv_server` of a version to come, which has one more write, and with it the next level (`src/kv/protocol/feature-level.ts`).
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
            if (!(file in ADDITIONS || file in REPLACEMENTS)) return undefined;
            changed.add(file);
            return { contents: changedText(file), loader: "ts" };
          });
        },
      },
    ],
  });
  const expected = [...Object.keys(ADDITIONS), ...Object.keys(REPLACEMENTS)];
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
  let text = readFileSync(join(ROOT, file), "utf8");
  const replace = (find: string, replacement: string): void => {
    const parts = text.split(find);
    if (parts.length !== 2)
      throw new Error(`"${find}" stands ${parts.length - 1} times in ${file}, not once`);
    text = parts.join(replacement);
  };
  for (const [before, added] of ADDITIONS[file] ?? []) replace(before, added + before);
  const replacement = REPLACEMENTS[file];
  if (replacement !== undefined) replace(...replacement);
  return text;
}
