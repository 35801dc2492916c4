/** READDIR and READDIRPLUS (RFC 1813 §3.3.16, §3.3.17). They take each other's cookies, with any verifier. */
import type { CallContext } from "../oncrpc/index.ts";
import { stringToBytes } from "../xdr/index.ts";
import { attributesOf } from "./attributes.ts";
import { READ, requireDirectory, userOf } from "./checks.ts";
import { type DirectoryEntry, type FileInfo, type FileSystem, fileError } from "./file-system.ts";
import { type Entryplus3, NFS3_VERFSIZE, type NfsV3Handlers, type Readdir3args } from "./gen/nfs.ts";
import { LISTING_BYTES, ok } from "./reading.ts";

/** The cookies 1 and 2 are those of `.` and `..`; a file system's follow. */
const DOTS = 2n;
const cookieverf = new Uint8Array(NFS3_VERFSIZE);

/** On the wire: a reply without entries, an entry without its name, and what READDIRPLUS adds beside the handle. */
const EMPTY_BYTES = 108;
const ENTRY_BYTES = 24;
const PLUS_BYTES = 96;
const USUAL_NAME_BYTES = 12;

const padded = ({ length }: Uint8Array): number => (length + 3) & ~3;

export function listingHandlers(files: FileSystem): Pick<NfsV3Handlers, "readdir" | "readdirplus"> {
  const page = async ({ dir, cookie, count }: Readdir3args, context: CallContext, isPlus: boolean) => {
    const directory = await files.find(dir);
    requireDirectory(userOf(context), directory, READ);
    let room = Math.min(count, LISTING_BYTES) - EMPTY_BYTES;
    const usualBytes = ENTRY_BYTES + USUAL_NAME_BYTES + (isPlus ? PLUS_BYTES + padded(dir) : 0);
    const taken: DirectoryEntry[] = [];
    let eof = room >= 0;
    for await (const entry of entriesOf(
      files,
      directory,
      cookie,
      Math.max(0, Math.floor(room / usualBytes)) + 1,
    )) {
      room -=
        ENTRY_BYTES +
        padded(stringToBytes(entry.name)) +
        (isPlus ? PLUS_BYTES + padded(entry.file.handle) : 0);
      eof = room >= 0;
      if (!eof) break;
      taken.push(entry);
    }
    if (taken.length === 0 && !eof) throw fileError("ETOOSMALL");
    const entries = taken.reduceRight<Entryplus3 | null>(
      (nextentry, { name, cookie, file }) => ({
        fileid: file.id,
        name,
        cookie,
        nameAttributes: isPlus ? attributesOf(file) : null,
        nameHandle: file.handle,
        nextentry,
      }),
      null,
    );
    return ok({ attributes: attributesOf(directory), cookieverf, entries, eof });
  };
  return {
    readdir: (args, context) => page(args, context, false),
    readdirplus: (args, context) => page({ ...args, count: args.maxcount }, context, true),
  };
}

async function* entriesOf(
  files: FileSystem,
  directory: FileInfo,
  after: bigint,
  expected: number,
): AsyncGenerator<DirectoryEntry> {
  if (after < 1n) yield { name: ".", cookie: 1n, file: directory };
  if (after < DOTS) yield { name: "..", cookie: DOTS, file: await files.parent(directory) };
  for await (const { name, cookie, file } of files.list(
    directory,
    after < DOTS ? 0n : after - DOTS,
    expected,
  ))
    yield { name, cookie: cookie + DOTS, file };
}
