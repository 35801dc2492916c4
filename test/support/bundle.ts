import { readFileSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { type BuildOptions, build, type Plugin } from "esbuild";
import { ROOT } from "./child-programs.ts";
import { BUNDLE_PROLOGUE } from "./loader-flags.ts";
import { type Mutation, mutated } from "./mutation.ts";
import { scratchDirectory } from "./scratch-directory.ts";

const FOR_NODE: BuildOptions = {
  bundle: true,
  platform: "node",
  format: "esm",
  target: "node20",
  packages: "external",
  banner: { js: BUNDLE_PROLOGUE },
  logLevel: "error",
};

/**
 * TypeScript programs, each with all that it imports in one file. Such a file loads in a fifth of the time of two hundred
 * that are compiled one by one, which is most of what a short test costs.
 *
 * A module goes on seeing itself where its source is: `import.meta.url` stays the source's, so that it finds the files
 * beside it. Only `new URL(…, import.meta.url)`, which is how one program starts another, becomes the URL of
 * the other one's bundle (see `loaderFlags`).
 */
export class Bundles {
  private readonly directory: string = scratchDirectory();
  private readonly mutation: Mutation | undefined;

  /**
   * @param files  from the root of the repository
   * @param mutation  something that is changed in the sources
   * @throws Error (the promise) when the change cannot be made, or none of the programs has what is changed by it
   */
  static async build(files: readonly string[], mutation?: Mutation): Promise<Bundles> {
    const bundles = new Bundles(mutation);
    const done = new Set<string>();
    const sources = new Set<string>();
    for (let next = [...files]; next.length > 0; ) {
      for (const file of next) done.add(file);
      const started = await bundles.add(next, sources);
      next = started.filter((file) => !done.has(file));
    }
    if (mutation !== undefined && !sources.has(mutation.file))
      throw new Error(`${files.join(", ")} does not run ${mutation.file}`);
    return bundles;
  }

  /**
   * Bundles a program that a test has as text, and returns its path.
   * @param resolveDir  what its imports are relative to
   */
  static async ofScript(contents: string, resolveDir: string): Promise<string> {
    const bundles = new Bundles(undefined);
    const outfile = bundles.pathOf("script.ts");
    const plugins = [bundles.urls(new Set(), new Set())];
    await build({ ...FOR_NODE, stdin: { contents, resolveDir }, outfile, plugins });
    return outfile;
  }

  private constructor(mutation: Mutation | undefined) {
    this.mutation = mutation;
    symlinkSync(join(ROOT, "node_modules"), join(this.directory, "node_modules"));
  }

  /** Where the bundle of a file is. */
  pathOf(file: string): string {
    return join(this.directory, file.replace(/\.ts$/, ".mjs"));
  }

  /** They also go when this process ends. */
  remove(): void {
    rmSync(this.directory, { recursive: true });
  }

  /** @returns the programs that these start */
  private async add(files: readonly string[], sources: Set<string>): Promise<string[]> {
    const started = new Set<string>();
    await build({
      ...FOR_NODE,
      absWorkingDir: ROOT,
      entryPoints: [...files],
      outdir: this.directory,
      outbase: ROOT,
      outExtension: { ".js": ".mjs" },
      sourcemap: true,
      sourcesContent: false,
      plugins: [this.urls(started, sources)],
    });
    return [...started];
  }

  private urls(started: Set<string>, sources: Set<string>): Plugin {
    return {
      name: "urls",
      setup: ({ onLoad }) => {
        onLoad({ filter: /\.ts$/ }, ({ path }) => {
          const { mutation } = this;
          sources.add(relative(ROOT, path));
          const isChanged = relative(ROOT, path) === mutation?.file;
          const text = isChanged ? mutated(mutation!) : readFileSync(path, "utf8");
          const contents = text
            .replace(/new URL\("([^"]+\.ts)", import\.meta\.url\)/g, (_, name: string) => {
              const program = relative(ROOT, join(dirname(path), name));
              started.add(program);
              return `new URL("${pathToFileURL(this.pathOf(program)).href}")`;
            })
            .replace(/import\.meta\.url/g, `"${pathToFileURL(path).href}"`);
          return { contents, loader: "ts" };
        });
      },
    };
  }
}
