/**
 * Implements READDIR and READDIRPLUS (RFC 1813 §3.3.16, §3.3.17). They share cookies and ignore the cookie verifier.
 */
import { errnoOf } from "../base/system-error.ts";
import type { CallContext } from "../oncrpc/index.ts";
import { stringToBytes } from "../xdr/index.ts";
import { attributesOf } from "./attributes.ts";
import { EXECUTE, may, READ, requireDirectory } from "./checks.ts";
import { type DirectoryEntry, type FileInfo, type FileSystem, fileError } from "./file-system.ts";
import { type Entryplus3, NFS3_VERFSIZE, type NfsV3Handlers, type Readdir3args } from "./gen/nfs.ts";
import { LISTING_BYTES, ok } from "./reading.ts";
import type { UserMapping } from "./users.ts";

/** The offset added to a file system's cookies, because cookies 1 and 2 belong to `.` and `..`. */
const DOTS = 2n;
const cookieverf = new Uint8Array(NFS3_VERFSIZE);

/**
 * The encoded sizes of an empty reply, an entry without its name, and READDIRPLUS's extra fields without the handle.
 */
const EMPTY_BYTES = 108;
const ENTRY_BYTES = 24;
const PLUS_BYTES = 96;
const USUAL_NAME_BYTES = 12;

const padded = ({ length }: Uint8Array): number => (length + 3) & ~3;

export function listingHandlers(
  files: FileSystem,
  userOf: UserMapping,
): Pick<NfsV3Handlers, "readdir" | "readdirplus"> {
  const page = async ({ dir, cookie, count }: Readdir3args, context: CallContext, isPlus: boolean) => {
    const directory = await files.find(dir).catch(throwVisibly);
    const user = userOf(context);
    await requireDirectory(files, user, directory, READ);
    // Include handles and attributes only if the user has execute permission on the directory, as LOOKUP requires.
    const hasDetails = isPlus && (await may(files, user, directory, EXECUTE));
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
        nameAttributes: hasDetails && file.handle.length > 0 ? attributesOf(file) : null,
        nameHandle: hasDetails && file.handle.length > 0 ? file.handle : null,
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
  try {
    if (after < 1n) yield { name: ".", cookie: 1n, file: directory };
    if (after < DOTS) yield { name: "..", cookie: DOTS, file: await files.parent(directory) };
    for await (const { name, cookie, file } of files.list(
      directory,
      after < DOTS ? 0n : after - DOTS,
      expected,
    ))
      yield { name, cookie: cookie + DOTS, file };
  } catch (error) {
    throwVisibly(error);
  }
}

/** Replaces the errors that a program on Linux would see as the end of the directory. */
function throwVisibly(error: unknown): never {
  const code = errnoOf(error) ?? "";
  // Replace the error codes that would silently end the listing: ENOENT in readdir(3), and the four codes below in
  // Linux's NFS client.
  if (code === "ENOENT") throw fileError("ESTALE");
  if (["EBADCOOKIE", "EBAD_COOKIE", "ENOT_SYNC", "ETOOSMALL"].includes(code))
    throw new Error(`a directory listing cannot continue (${code}); list the directory again`, {
      cause: error,
    });
  throw error;
}
