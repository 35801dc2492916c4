import { isUtf8 } from "node:buffer";
import { lstatSync, mkdirSync, readdirSync, readFileSync, unlinkSync, writeFileSync } from "node:fs";
import { sep } from "node:path";
import { errnoOf } from "../../../base/system-error.ts";
import { KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { LeftOut } from "./left-out.ts";
import { type InputPair, TOO_LARGE } from "./pair-file.ts";

/* Keys as the paths of files, and values as their contents. */

/** A key must not plant a hook there. */
const OF_GIT = /^\.git$/i;
const NO_NAME = sep === "/" ? /^\.{0,2}$|\0/ : /^$|[. ]$|[\0\\:]/;
const NAME_MAX = 255;
const NO_PATH = "what is no path of a file";

function isPath(rest: Buffer): boolean {
  return (
    isUtf8(rest) &&
    !rest
      .toString()
      .split("/")
      .some((name) => NO_NAME.test(name) || OF_GIT.test(name))
  );
}

/** False for what an export to this directory would have left out. */
export function canBeFile(root: string, rest: Buffer): boolean {
  if (
    !isPath(rest) ||
    rest
      .toString("latin1")
      .split("/")
      .some(({ length }) => length > NAME_MAX)
  )
    return false;
  try {
    return !lstatSync(`${root}/${rest}`).isDirectory();
  } catch (error) {
    return errnoOf(error) !== "ENAMETOOLONG";
  }
}

/** Writes files into a directory that was empty, so no link leads outside. */
export class TreeWriter {
  private readonly root: string;
  private readonly prefix: Uint8Array;
  private readonly leftOut: LeftOut;
  files = 0;

  /** @throws CommandFailure, and the system's errors */
  constructor(root: string, prefix: Uint8Array, leftOut: LeftOut) {
    this.root = root;
    this.prefix = prefix;
    this.leftOut = leftOut;
    mkdirSync(root, { recursive: true, mode: 0o700 });
    if (!readdirSync(root).every((name) => OF_GIT.test(name)))
      throw new CommandFailure(
        ExitCode.USAGE,
        `${root} is not empty: files of deleted keys would stay in it`,
      );
  }

  /** Keys must come in their order. */
  add(key: Buffer, value: Buffer): void {
    const rest = key.subarray(this.prefix.length);
    const names = rest.toString().split("/");
    if (!isPath(rest)) {
      this.leftOut.add(
        rest[0] === 0x2f ? "what begins with /, unless that is part of --prefix" : NO_PATH,
        key,
      );
      return;
    }
    try {
      for (let depth = 1; depth < names.length; depth++) this.makeDirectory(names.slice(0, depth).join("/"));
      writeFileSync(`${this.root}/${rest}`, value, { flag: "wx" });
      this.files += 1;
    } catch (error) {
      // Some file systems take two names for the same.
      if (!["ENAMETOOLONG", "EEXIST", "EILSEQ"].includes(errnoOf(error) ?? "")) throw error;
      this.leftOut.add(NO_PATH, key);
    }
  }

  private makeDirectory(path: string): void {
    const place = `${this.root}/${path}`;
    const found = lstatSync(place, { throwIfNoEntry: false });
    if (found?.isDirectory() === true) return;
    if (found !== undefined) {
      unlinkSync(place);
      this.files -= 1;
      this.leftOut.add(
        "what is the name of a directory, too",
        Buffer.concat([this.prefix, Buffer.from(path)]),
      );
    }
    mkdirSync(place);
  }
}

/** @throws the system's errors */
export function* pairsOfTree(directory: Buffer, prefix: Buffer): Generator<InputPair, void> {
  for (const name of readdirSync(directory, { encoding: "buffer" }).sort(Buffer.compare)) {
    if (OF_GIT.test(name.toString())) continue;
    const path = Buffer.concat([directory, Buffer.from("/"), name]);
    const key = Buffer.concat([prefix, name]);
    const stats = lstatSync(path);
    const none = { key, value: Buffer.alloc(0), line: 0 };
    if (stats.isDirectory()) yield* pairsOfTree(path, Buffer.concat([key, Buffer.from("/")]));
    else if (!stats.isFile()) yield { ...none, unfit: "what is a link or a device" };
    else if (stats.size > KV_VALUE_MAX) yield { ...none, unfit: TOO_LARGE };
    else yield { ...none, value: readFileSync(path) };
  }
}
