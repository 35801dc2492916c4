import type { KvClient } from "../client/kv-client.ts";
import { MARKS_NAME } from "../document/marks.ts";
import { KV_KEY_MAX } from "../gen/kv.ts";
import { planDirectory } from "./copy-mark.ts";
import type { PrefixChange } from "./key-prefix.ts";
import type { Plan } from "./plan.ts";
import {
  CONCURRENT_DIRECTORIES,
  type Directory,
  directoriesOf,
  levelOf,
  markedDirectoryOf,
  readDirectory,
} from "./stored-marks.ts";

/**
 * Edits the marks that the copy of a prefix does not replace with those of its source (ADR 67). A replaced key loses its old
 * mark, and a prefix that ends inside a name takes its marks out of the directory's.
 */
export class PrefixMarks {
  private readonly kv: KvClient;
  private readonly plan: Plan;
  private readonly from: string;
  private readonly to: string;
  private readonly isMove: boolean;
  /** The directories above the keys that the copy replaces. */
  private readonly replacedIn = new Set<string>();
  /** The directories whose marks the plan already writes or moves away. */
  private readonly planned = new Set<string>();
  private readonly edited = new Map<string, Directory>();

  constructor(kv: KvClient, plan: Plan, { from, to }: PrefixChange, isMove: boolean) {
    this.kv = kv;
    this.plan = plan;
    this.from = from.toString();
    this.to = to.toString();
    this.isMove = isMove;
  }

  /** Records a source key and its target. */
  add(source: Buffer, target: Buffer, isReplaced: boolean): void {
    for (const key of this.isMove ? [source, target] : [target]) {
      const path = markedDirectoryOf(key);
      if (path !== undefined) this.planned.add(path);
    }
    if (!isReplaced) return;
    const top = levelOf(this.to);
    for (const path of directoriesOf(target.toString())) if (path.startsWith(top)) this.replacedIn.add(path);
  }

  /** Adds the writes of the marks to the plan. Call it after the last key. */
  async finish(): Promise<void> {
    const paths = [...this.replacedIn.difference(this.planned)];
    for (let at = 0; at < paths.length; at += CONCURRENT_DIRECTORIES)
      await Promise.all(paths.slice(at, at + CONCURRENT_DIRECTORIES).map((path) => this.dropReplaced(path)));
    await this.carryNamedMarks();
    for (const directory of this.edited.values()) planDirectory(this.plan, directory);
  }

  private async dropReplaced(path: string): Promise<void> {
    const directory = await this.read(path);
    for (const name of directory.marks.keys()) {
      const key = path + name;
      if (!key.startsWith(this.to) || !(await this.exists(this.from + key.slice(this.to.length)))) continue;
      directory.marks.delete(name);
      this.edited.set(path, directory);
    }
  }

  private async carryNamedMarks(): Promise<void> {
    const { from, to } = this;
    const sourcePath = levelOf(from);
    const targetPath = levelOf(to);
    if ((sourcePath + MARKS_NAME).startsWith(from) || this.planned.has(targetPath)) return;
    // The marks in `edited` may already lack a name that is both a source and a target.
    const { marks } = await readDirectory(this.kv, sourcePath, this.plan.revision);
    const carried = new Map<string, string>();
    for (const [name, mark] of marks) {
      const key = sourcePath + name;
      // A name with a slash can be a map, which has no key of its own.
      if (!key.startsWith(from) || !(name.includes("/") || (await this.exists(key)))) continue;
      carried.set((to + key.slice(from.length)).slice(targetPath.length), mark);
      if (this.isMove) (await this.edit(sourcePath)).marks.delete(name);
    }
    for (const [name, mark] of carried) (await this.edit(targetPath)).marks.set(name, mark);
  }

  private async exists(key: string): Promise<boolean> {
    if (Buffer.byteLength(key) > KV_KEY_MAX) return false;
    return (await this.kv.entry(key, { revision: this.plan.revision })) !== undefined;
  }

  private async read(path: string): Promise<Directory> {
    return this.edited.get(path) ?? readDirectory(this.kv, path, this.plan.revision);
  }

  private async edit(path: string): Promise<Directory> {
    return this.edited.getOrInsert(path, await this.read(path));
  }
}
