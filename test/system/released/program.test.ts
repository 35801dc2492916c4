// test-limit-ms: 300000
// test-budget-s: 25
/** A program that was written for a release, with code that its `rpcgen-ts` made, compiles and runs with today's package. */
import {
  constants,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
} from "node:fs";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Names } from "../../../src/rpcgen/emit/names.ts";
import { namedTypes } from "../../../src/rpcgen/resolve/model.ts";
import { type Codec, decodeXdr, encodeXdr } from "../../../src/xdr/index.ts";
import { ReferenceXdr } from "../../rpcgen/reference-xdr.ts";
import { modelOf } from "../../rpcgen/support.ts";
import { ROOT, run } from "../../support/child-programs.ts";
import fc from "../../support/fast-check.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileProject } from "./compile-project.ts";
import { uncoveredNames } from "./keep/coverage.ts";
import { programsUpTo, RELEASED, type Release, SAMPLED_RELEASES } from "./release.ts";

/** A project as the release's users have it, but with another package. */
async function projectOf(release: Release, installed: string): Promise<string> {
  const directory = scratchDirectory();
  for (const { kept, version } of programsUpTo(release)) {
    for (const name of readdirSync(join(kept, "program")))
      copyFileSync(join(kept, "program", name), join(directory, name), constants.COPYFILE_EXCL);
    renameSync(join(directory, "main.ts"), join(directory, `main-${version}.ts`));
  }
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(installed, join(directory, "node_modules", "sundial-kv"));
  const rpcgen = await release.program("rpcgen-ts");
  for (const source of [join(await release.package(), "idl", "kv.x"), join(directory, "zoo.x")]) {
    const made = join(directory, `${basename(source, ".x")}.ts`);
    const { code, stderr } = await run([process.execPath, rpcgen, source, "-o", made]);
    assert.is(code, 0, stderr);
  }
  return directory;
}

/** Each type of zoo.x, in code that the release made, with today's reader and writer. */
async function requireCodecs(project: string): Promise<void> {
  const codecs: object = await import(pathToFileURL(join(project, "zoo.js")).href);
  const model = modelOf(readFileSync(join(project, "zoo.x"), "utf8"));
  const names = new Names(model);
  const reference = new ReferenceXdr(names, "bigint");
  for (const type of namedTypes(model)) {
    const codec = Reflect.get(codecs, names.codec(type)) as Codec<unknown>;
    const isRight = (value: unknown): void => {
      const bytes = encodeXdr(codec, value);
      assert.is(Buffer.from(bytes).toString("hex"), reference.encode(type, value).toString("hex"), type.name);
      assert.equal(decodeXdr(codec, bytes), value, type.name);
    };
    await fc.assert(fc.property(reference.arbitrary(type), isRight), { numRuns: 10 });
  }
}

for (const release of RELEASED) {
  test(`the program for ${release.version} uses every name that it exports`, async () => {
    assert.equal(await uncoveredNames(release), []);
  });
}

// The baseline's program includes all earlier ones. The other releases add only their generated code.
for (const release of SAMPLED_RELEASES) {
  test(`a program for ${release.version} compiles with today's package, and runs`, async () => {
    const project = await projectOf(release, ROOT);
    assert.is(await compileProject(project, { exactOptionalPropertyTypes: false }), "");
    assert.is(await compileProject(project, { exactOptionalPropertyTypes: true, emit: true }), "");
    await requireCodecs(project);
    await withCluster({ size: 1 }, async ({ addresses }) => {
      for (const { version } of programsUpTo(release)) {
        const { code, stdout, stderr } = await run([
          process.execPath,
          join(project, `main-${version}.js`),
          ...addresses,
        ]);
        assert.is(code, 0, stderr);
        assert.is(stdout, "done\n");
      }
    });
  });
}

test.run();
