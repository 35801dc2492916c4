import { KV_SESSION_SIZE, type KvPutArgs, KvWhen, kvPutArgsCodec } from "../../src/kv/gen/kv.ts";
import { type RaftAppendArgs, RaftEntryKind, raftAppendArgsCodec } from "../../src/kv/gen/raft.ts";
import {
  AuthFlavor,
  type CallBody,
  MsgType,
  RPC_VERSION,
  type RpcMsg,
  rpcMsgCodec,
} from "../../src/oncrpc/gen/rpc.ts";
import type { Codec } from "../../src/xdr/index.ts";
import {
  type Block,
  blockCodec,
  type DirectoryEntry,
  type DirectoryListing,
  directoryListingCodec,
  type FileAttributes,
  FileType,
  fileAttributesCodec,
  type Job,
  jobCodec,
  type Samples,
  samplesCodec,
} from "../gen/messages.ts";

/** A message of the codec benchmarks. */
export interface Message<Value> {
  readonly name: string;
  /** What rpcgen calls its type. */
  readonly type: string;
  readonly codec: Codec<Value>;
  readonly value: Value;
}

/** How another library encodes the value of one message, and decodes its bytes. */
export interface PeerCodec {
  readonly encode: () => Uint8Array;
  readonly decode: (bytes: Uint8Array) => unknown;
}

/** Calls `visit` with each message; each has types of its own. */
export function forEachMessage(visit: <Value>(message: Message<Value>) => void): void {
  visit(appendEntries);
  visit(callHeader);
  visit(put);
  visit(attributes);
  visit(listing);
  visit(strings);
  visit(numbers);
  visit(block);
}

const VALUE_BYTES = 256;
const CLUSTER_ID = 0x1234_5678_9abc;
const INCARNATION = 0x0f1e_2d3c_4b5a;

const values = Array.from({ length: 20 }, (_, i) => new Uint8Array(VALUE_BYTES).fill(i + 1));

export const appendEntries: Message<RaftAppendArgs> = {
  name: "AppendEntries of 20 entries",
  type: "raft_append_args",
  codec: raftAppendArgsCodec,
  value: {
    header: { cluster: CLUSTER_ID, from: 1, incarnation: INCARNATION, to: 2 },
    term: 7,
    prevIndex: 123_456,
    prevTerm: 7,
    commitIndex: 123_440,
    discardIndex: 100_000,
    round: 9_001,
    needsSnapshot: false,
    entries: values.map((data) => ({ term: 7, kind: RaftEntryKind.RAFT_COMMAND, data })),
  },
};

const none = { flavor: AuthFlavor.AUTH_NONE, body: new Uint8Array(0) };
const cbody = { rpcvers: RPC_VERSION, prog: 0x2000_4b56, vers: 1, proc: 2, cred: none, verf: none };
export const CALL: {
  readonly xid: number;
  readonly body: { readonly mtype: typeof MsgType.CALL; readonly cbody: CallBody };
} = { xid: 0x1357_9bdf, body: { mtype: MsgType.CALL, cbody } };

const callHeader: Message<RpcMsg> = {
  name: "call header",
  type: "rpc_msg",
  codec: rpcMsgCodec,
  value: CALL,
};

export const PUT_ARGS: Omit<KvPutArgs, "sequence" | "condition"> & {
  readonly condition: { readonly when: typeof KvWhen.KV_ALWAYS };
} = {
  session: new Uint8Array(KV_SESSION_SIZE).fill(0x5e),
  key: Buffer.from("bench/0123456789"),
  value: new Uint8Array(VALUE_BYTES).fill(1),
  condition: { when: KvWhen.KV_ALWAYS },
};

export const put: Message<KvPutArgs> = {
  name: "put of 256 bytes",
  type: "kv_put_args",
  codec: kvPutArgsCodec,
  value: { ...PUT_ARGS, sequence: 42 },
};

function messageOf<T>(name: string, type: string, codec: Codec<T>, value: T): Message<T> {
  return { name, type, codec, value };
}

const time = { seconds: 1_700_000_000, nanoseconds: 123_456_789 };

export const attributes: Message<FileAttributes> = messageOf(
  "attributes of a file",
  "file_attributes",
  fileAttributesCodec,
  {
    type: FileType.FILE_REGULAR,
    mode: 0o644,
    nlink: 1,
    uid: 1000,
    gid: 1000,
    size: 123_456_789_012n,
    used: 123_456_790_528n,
    major: 0,
    minor: 0,
    fsid: 0x1234_5678_9abc_def0n,
    fileid: 98_765_432n,
    atime: time,
    mtime: time,
    ctime: time,
  },
);

/** 64 names of 6 to 24 characters, in a linked list. */
function directory(): DirectoryEntry | null {
  let entries: DirectoryEntry | null = null;
  for (let i = 63; i >= 0; i--) {
    const name = `${"abcdefghijklmnopqrst".slice(0, 1 + (i % 19))}-${100 + i}.c`;
    entries = { fileid: 1_000_000n + BigInt(i), name, cookie: BigInt(i + 1), next: entries };
  }
  return entries;
}

export const listing: Message<DirectoryListing> = messageOf(
  "listing of 64 names",
  "directory_listing",
  directoryListingCodec,
  { entries: directory(), eof: true },
);

export const strings: Message<Job> = messageOf("record of 11 short strings", "job", jobCodec, {
  number: 4711,
  printer: "laser-2nd-floor",
  user: "johanna",
  host: "ws-117.example.org",
  title: "Quarterly report, final version",
  format: "application/postscript",
  media: "iso_a4",
  tray: "tray-2",
  language: "en",
  account: "accounting",
  state: "pending",
  comment: "two copies, please",
  duplex: true,
});

export const numbers: Message<Samples> = messageOf("array of 1,000 ints", "samples", samplesCodec, {
  values: Array.from({ length: 1000 }, (_, i) => Math.imul(i, 0x9e37_79b9)),
});

export const block: Message<Block> = messageOf("8 KiB opaque", "block", blockCodec, {
  data: new Uint8Array(8192).fill(0xa5),
});
