/** The stored data of every release, and the programs of two of them. See README.md. */
import { existsSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import type { Seat } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { unpack } from "./archive.ts";
import { installDependencies } from "./dependencies.ts";
import type { Exchange } from "./transcript.ts";
import type { BrokenTruth, Truth } from "./truth.ts";

const RELEASES = join(ROOT, "test", "system", "released");

/** The commit of each release, oldest first. */
export const COMMITS: Readonly<Record<string, string>> = JSON.parse(
  readFileSync(join(RELEASES, "releases.json"), "utf8"),
);

/** What a program can import of a package. */
const ENTRIES = {
  "sundial-kv": "kv",
  "sundial-kv/xdr": "xdr",
  "sundial-kv/oncrpc": "oncrpc",
  "sundial-kv/gssapi": "gssapi",
  "sundial-kv/rpcgen": "rpcgen",
  "sundial-kv/json": "json",
  "sundial-kv/rpcbind": "rpcbind",
  "sundial-kv/nfs": "nfs",
  "sundial-kv/server": "server",
} as const;
type EntryName = keyof typeof ENTRIES;

export class Release {
  readonly version: string;
  /** Where it is kept in this repository. */
  readonly kept: string;
  private unpacked: Promise<string> | undefined;

  constructor(version: string) {
    this.version = version;
    this.kept = join(RELEASES, version);
  }

  /** The package as npm installs it, with the release's own dependencies. Only `BASELINE` and 1.4.0 have one. */
  package(): Promise<string> {
    this.unpacked ??= this.install();
    return this.unpacked;
  }

  /** The folder with the `package.json` and the lock file of its dependencies. */
  get dependencies(): string {
    return join(this.kept, "dependencies");
  }

  /** `enterNamespaces` for a program that uses the package. No registry is reachable inside, so this installs first. */
  enterNamespaces(): string | undefined {
    installDependencies(this.dependencies);
    return enterNamespaces();
  }

  /** Whether the release's folder has this file or directory. Older releases lack the newer interfaces. */
  has(name: string): boolean {
    return existsSync(join(this.kept, name));
  }

  /** A program of the package, such as `kv_server`. */
  async program(name: string): Promise<string> {
    return join(await this.package(), "bin", name);
  }

  /** What a program can import of it, each with its folder in `dist/`. */
  get entries(): [entry: EntryName, folder: string][] {
    return Object.entries(ENTRIES) as [EntryName, string][];
  }

  /** What the package exports, to be used with the types of today. */
  async import<Module>(entry: EntryName): Promise<Module> {
    const path = join(await this.package(), "dist", ENTRIES[entry], "index.js");
    return (await import(pathToFileURL(path).href)) as Module;
  }

  /** The directory in which `kv_client snapshot backup` rotated the backups of the data set `alone`. */
  get backups(): string {
    return join(this.kept, "backups");
  }

  /** The requests that were sent to its HTTP API, with the responses. */
  get httpFile(): string {
    return join(this.kept, "http.json");
  }

  /** The results of the compatibility check's tasks, for each engine. */
  get tasksFile(): string {
    return join(this.kept, "tasks.json");
  }

  /** What its `kv_client` said to its own servers. */
  get transcriptFile(): string {
    return join(this.kept, "kv_client.json");
  }

  get transcript(): Exchange[] {
    return JSON.parse(readFileSync(this.transcriptFile, "utf8"));
  }

  /** The names of the data directories that it wrote. */
  get dataSets(): string[] {
    return readdirSync(join(this.kept, "data"))
      .filter((name) => name.endsWith(".json"))
      .map((name) => name.slice(0, -".json".length));
  }

  truth(dataSet: string): Truth {
    return JSON.parse(readFileSync(join(this.kept, "data", `${dataSet}.json`), "utf8"));
  }

  /** Files of `kv_client snapshot save`, named like the data directories that they are of. */
  get snapshots(): { readonly file: string; readonly truth: Truth }[] {
    return this.dataSets
      .map((name) => ({ file: join(this.kept, "data", `${name}.sundial`), truth: this.truth(name) }))
      .filter(({ file }) => existsSync(file));
  }

  /** Unpacks data directories that it wrote. Their ports are fixed: the caller has a network of its own. */
  data(dataSet: string): Promise<Seat[]> {
    return seatsIn(join(this.kept, "data", `${dataSet}.tar.br`), this.truth(dataSet).members);
  }

  /** The same for those that it left broken. */
  async broken(name: string): Promise<BrokenTruth & { readonly seats: Seat[] }> {
    const path = join(this.kept, "broken", name);
    const truth: BrokenTruth = JSON.parse(readFileSync(`${path}.json`, "utf8"));
    return { ...truth, seats: await seatsIn(`${path}.tar.br`, truth.members) };
  }

  private async install(): Promise<string> {
    const directory = join(scratchDirectory(), "node_modules", "sundial-kv");
    await unpack(join(this.kept, "package.tar.br"), directory);
    symlinkSync(installDependencies(this.dependencies), join(directory, "node_modules"));
    return directory;
  }
}

/** The servers whose directories are in an archive, where they were when they wrote them. */
async function seatsIn(archive: string, members: Truth["members"]): Promise<Seat[]> {
  const directory = scratchDirectory();
  await unpack(archive, directory);
  return members
    .map(({ server, address }) => ({
      id: server,
      port: Number(address.split(":")[1]),
      dataDir: join(directory, `server-${server}`),
      flags: [],
    }))
    .filter(({ dataDir }) => existsSync(dataDir));
}

export const RELEASED: readonly Release[] = Object.keys(COMMITS).map((version) => new Release(version));

/** The latest release, with which every change is compared. */
export const BASELINE: Release = RELEASED.at(-1)!;
