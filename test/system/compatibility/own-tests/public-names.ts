/** Tells which of the release's source exports are public. Its tests import them from the files that define them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

type Module = Readonly<Record<string, unknown>>;

/** The source files of the package's entry points. */
const ENTRIES = ["kv", "xdr", "oncrpc", "gssapi", "rpcgen", "json", "rpcbind", "nfs", "embedded"].map(
  (folder) => `src/${folder}/index.ts`,
);

/** The code behind the programs in `bin/`, as `FILE#NAME`. Tests use it to run a command or a server without a process. */
const PROGRAM = /^src\/cli\/[\w-]+\/program\.ts#run|^src\/kv\/native\/process\/server\.ts#KvServer$/;

export class PublicNames {
  private readonly root: string;
  private readonly entries: ReadonlyMap<string, Module>;

  /** @param root  a directory with the release's `src`, beside `node_modules` */
  static async load(root: string): Promise<PublicNames> {
    const entries = new Map<string, Module>();
    for (const entry of ENTRIES)
      if (existsSync(join(root, entry))) entries.set(entry, await importFile(join(root, entry)));
    return new PublicNames(root, entries);
  }

  private constructor(root: string, entries: ReadonlyMap<string, Module>) {
    this.root = root;
    this.entries = entries;
  }

  /** Returns the entry point or the program that exports a name of a source file, or undefined for an internal name. */
  async entryOf(file: string, name: string): Promise<string | undefined> {
    if (this.entries.has(file) || PROGRAM.test(`${file}#${name}`)) return file;
    for (const [entry, exports] of this.entries) {
      if (name in exports && exports[name] === (await importFile(join(this.root, file)))[name]) return entry;
    }
    return undefined;
  }
}

function importFile(path: string): Promise<Module> {
  return import(pathToFileURL(path).href);
}
