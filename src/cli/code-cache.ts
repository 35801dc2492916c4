/**
 * V8's compiled code for the parts of a bundle, in one file beside it (ADR 4).
 *
 * The file starts with the 32-bit offset of each entry, and that of the file's end. An entry has the source of a part,
 * and then its code. The source is compared before the code is used, because V8 itself checks only the source's length.
 */
import type { Stats } from "node:fs";
import { filenameOf, type ScriptPart } from "./script-parts.ts";

// An `import` of Node's modules would also load their lazy exports, which slows the start.
const fs = process.getBuiltinModule("node:fs");
const { dirname, join } = process.getBuiltinModule("node:path");
const { Script } = process.getBuiltinModule("node:vm");

const OFFSET_BYTES = 4;
const WRITABLE_BY_OTHERS = 0o022;

export class CodeCache {
  /** The name includes Node's version, because Node releases patch V8 without changing the version that V8 checks. */
  readonly path: string;
  /** The user who owns the bundle. */
  private readonly owner: number;

  constructor(bundlePath: string) {
    this.path = join(dirname(bundlePath), "code-cache", `${process.version}-${process.arch}.v8`);
    this.owner = fs.statSync(bundlePath).uid;
  }

  /** Returns the code of a part, or undefined if the cache is missing, untrusted, or was made from another source. */
  read({ index, source }: ScriptPart): Buffer | undefined {
    let file: number | undefined;
    try {
      if (!this.isTrusted(fs.lstatSync(dirname(this.path)))) return undefined;
      file = fs.openSync(this.path, "r");
      const stats = fs.fstatSync(file);
      if (!this.isTrusted(stats)) return undefined;
      const offsets = readRange(file, index * OFFSET_BYTES, (index + 2) * OFFSET_BYTES);
      const end = offsets.readUInt32BE(OFFSET_BYTES);
      if (end > stats.size) return undefined;
      const entry = readRange(file, offsets.readUInt32BE(0), end);
      return source.equals(entry.subarray(0, source.length)) ? entry.subarray(source.length) : undefined;
    } catch {
      return undefined;
    } finally {
      if (file !== undefined) fs.closeSync(file);
    }
  }

  /**
   * Compiles every function of the parts, and replaces the cache. If it cannot write the file, it throws before it compiles.
   * @param bundleName  the bundle's name in stack traces
   */
  write(parts: readonly ScriptPart[], bundleName: string): void {
    const directory = dirname(this.path);
    fs.mkdirSync(directory, { recursive: true, mode: 0o755 });
    if (!this.isTrusted(fs.lstatSync(directory))) throw new Error(`other users can write to ${directory}`);
    const temporary = `${this.path}.${process.getBuiltinModule("node:crypto").randomUUID()}`;
    const file = fs.openSync(temporary, "wx", 0o644);
    try {
      // The cache serves all users, so the umask of the run that happens to write it must not apply.
      fs.chmodSync(directory, 0o755);
      fs.fchmodSync(file, 0o644);
      const offsets = Buffer.alloc((parts.length + 1) * OFFSET_BYTES);
      fs.writeFileSync(file, offsets);
      let end = offsets.length;
      offsets.writeUInt32BE(end, 0);
      for (const part of parts) {
        const entry = Buffer.concat([part.source, compileAll(part.source, filenameOf(bundleName, part))]);
        fs.writeFileSync(file, entry);
        end += entry.length;
        offsets.writeUInt32BE(end, (part.index + 1) * OFFSET_BYTES);
      }
      fs.writeSync(file, offsets, 0, offsets.length, 0);
      // V8 has no checksum, so a power loss must not leave a damaged file under the final name.
      fs.fsyncSync(file);
      fs.renameSync(temporary, this.path);
    } finally {
      fs.closeSync(file);
      fs.rmSync(temporary, { force: true });
    }
  }

  /**
   * Whether a running program should write the cache. Only the bundle's owner does, who could otherwise be unable to remove
   * the installation. That excludes Windows, where Node.js reports no owners. Code that was compiled under V8 flags or by
   * another runtime would be rejected in ordinary runs.
   */
  get isWritableAtRunTime(): boolean {
    const { execArgv, env, versions } = process;
    const isOrdinary = execArgv.length === 0 && !env["NODE_OPTIONS"] && !versions["bun"] && !versions["deno"];
    return isOrdinary && process.geteuid?.() === this.owner;
  }

  /** Whether only a user who can change the bundle itself can write to a file or directory. */
  private isTrusted({ uid, mode }: Stats): boolean {
    if (process.platform === "win32") return true;
    return (uid === this.owner || uid === 0) && (mode & WRITABLE_BY_OTHERS) === 0;
  }
}

function readRange(file: number, start: number, end: number): Buffer {
  const bytes = Buffer.allocUnsafeSlow(end - start);
  return bytes.subarray(0, fs.readSync(file, bytes, 0, bytes.length, start));
}

function compileAll(source: Buffer, filename: string): Buffer {
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  // V8 would leave each function to its first call. The flag is put back first, because the result records the flags.
  setFlagsFromString("--no-lazy");
  let script: InstanceType<typeof Script>;
  try {
    script = new Script(source.toString(), { filename });
  } finally {
    setFlagsFromString("--lazy");
  }
  return script.createCachedData();
}
