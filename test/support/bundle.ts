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
  target: "node26",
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
  private readonly mutations: readonly Mutation[];
  /** Programs that are bundled, or about to be. */
  private readonly programs = new Set<string>();
  private readonly sources = new Set<string>();
  private latestAddition: Promise<void> = Promise.resolve();

  /**
   * @param files  from the root of the repository
   * @param mutations  what is changed in the sources
   * @throws Error (the promise) when the change cannot be made, or none of the programs has what is changed by it
   */
  static async build(files: readonly string[], ...mutations: readonly Mutation[]): Promise<Bundles> {
    const bundles = new Bundles(mutations);
    await bundles.add(files);
    for (const { file } of mutations)
      if (!bundles.sources.has(file)) throw new Error(`${files.join(", ")} does not run ${file}`);
    return bundles;
  }

  /**
   * Bundles a program that a test has as text, and returns its path.
   * @param resolveDir  what its imports are relative to
   */
  static ofScript(contents: string, resolveDir: string): Promise<string> {
    return new Bundles([]).addScript("script.ts", contents, resolveDir);
  }

  private constructor(mutations: readonly Mutation[]) {
    this.mutations = mutations;
    symlinkSync(join(ROOT, "node_modules"), join(this.directory, "node_modules"));
  }

  /** Where the bundle of a file is. */
  pathOf(file: string): string {
    return join(this.directory, file.replace(/\.ts$/, ".mjs"));
  }

  /** Deletes the bundles. That also happens when this process exits. */
  remove(): void {
    rmSync(this.directory, { recursive: true });
  }

  /** Like `ofScript`, but adds the bundle to this set. */
  async addScript(name: string, contents: string, resolveDir: string = ROOT): Promise<string> {
    await this.enqueue(() => this.bundle({ stdin: { contents, resolveDir }, outfile: this.pathOf(name) }));
    return this.pathOf(name);
  }

  /** Bundles those of the files that have no bundle yet. */
  addFiles(files: readonly string[]): Promise<void> {
    return this.enqueue(() => this.add(files));
  }

  /** Additions run one at a time. That bounds esbuild's memory, and completes a program that two of them start. */
  private enqueue(addition: () => Promise<void>): Promise<void> {
    this.latestAddition = this.latestAddition.then(addition);
    return this.latestAddition;
  }

  private async add(files: readonly string[]): Promise<void> {
    const entryPoints = files.filter((file) => !this.programs.has(file));
    for (const file of entryPoints) this.programs.add(file);
    if (entryPoints.length > 0)
      await this.bundle({
        entryPoints,
        outdir: this.directory,
        outbase: ROOT,
        outExtension: { ".js": ".mjs" },
      });
  }

  /** With the programs that it starts. */
  private async bundle(what: BuildOptions): Promise<void> {
    const started = new Set<string>();
    const plugins = [this.urls(started)];
    await build({
      ...FOR_NODE,
      ...what,
      absWorkingDir: ROOT,
      sourcemap: true,
      sourcesContent: false,
      plugins,
    });
    await this.add([...started]);
  }

  private urls(started: Set<string>): Plugin {
    return {
      name: "urls",
      setup: ({ onLoad }) => {
        onLoad({ filter: /\.ts$/ }, ({ path }) => {
          this.sources.add(relative(ROOT, path));
          const text = this.mutations
            .filter(({ file }) => file === relative(ROOT, path))
            .reduce((before, mutation) => mutated(mutation, before), readFileSync(path, "utf8"));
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
