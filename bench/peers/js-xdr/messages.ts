import {
  array,
  bool,
  enumType,
  int32,
  lazy,
  option,
  struct,
  uint32,
  uint64,
  varOpaque,
  type XdrType,
} from "@stellar/js-xdr";
import {
  BLOCK_MAX,
  type Block,
  type DirectoryEntry,
  type DirectoryListing,
  type FileAttributes,
  FileType,
  type Job,
  NAME_MAX,
  type Samples,
  TEXT_MAX,
  VALUES_MAX,
} from "../../gen/messages.ts";
import { text } from "./text.ts";

/* The types of ../xdrmem/messages.x, declared by hand as js-xdr wants them. */

const fileTime = struct("file_time", { seconds: uint32(), nanoseconds: uint32() });

export const fileAttributesSchema: XdrType<FileAttributes> = struct("file_attributes", {
  type: enumType("file_type", FileType),
  mode: uint32(),
  nlink: uint32(),
  uid: uint32(),
  gid: uint32(),
  size: uint64(),
  used: uint64(),
  major: uint32(),
  minor: uint32(),
  fsid: uint64(),
  fileid: uint64(),
  atime: fileTime,
  mtime: fileTime,
  ctime: fileTime,
});

const directoryEntry: XdrType<DirectoryEntry> = struct("directory_entry", {
  fileid: uint64(),
  name: text(NAME_MAX),
  cookie: uint64(),
  next: option(lazy(() => directoryEntry)),
});

export const directoryListingSchema: XdrType<DirectoryListing> = struct("directory_listing", {
  entries: option(directoryEntry),
  eof: bool(),
});

export const jobSchema: XdrType<Job> = struct("job", {
  number: uint32(),
  printer: text(NAME_MAX),
  user: text(NAME_MAX),
  host: text(NAME_MAX),
  title: text(TEXT_MAX),
  format: text(NAME_MAX),
  media: text(NAME_MAX),
  tray: text(NAME_MAX),
  language: text(NAME_MAX),
  account: text(NAME_MAX),
  state: text(NAME_MAX),
  comment: text(TEXT_MAX),
  duplex: bool(),
});

export const samplesSchema: XdrType<Samples> = struct("samples", { values: array(int32(), VALUES_MAX) });

export const blockSchema: XdrType<Record<keyof Block, Uint8Array>> = struct("block", {
  data: varOpaque(BLOCK_MAX),
});
