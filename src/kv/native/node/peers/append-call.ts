import type { CallContext, Procedure, RpcService } from "../../../../oncrpc/procedure.ts";
import { ENTRY_FIXED_BYTES, EntryRun, type LogIndex } from "../../../../raft/index.ts";
import type { XdrReader } from "../../../../xdr/index.ts";
import {
  RAFT_APPEND,
  RAFT_ENTRIES_MAX,
  RAFT_ENTRY_MAX,
  type RaftAppendArgs,
  type RaftAppendRes,
  type RaftV1Handlers,
  raftEntryKindCodec,
  raftHeaderCodec,
  raftV1Service,
} from "../../../gen/raft.ts";

/** The arguments of RAFT_APPEND, with the entries still encoded. */
export interface AppendArgs extends Omit<RaftAppendArgs, "entries"> {
  readonly entries: EntryRun;
}

/**
 * RAFT_APPEND with a hand-written codec that leaves the entries encoded. A test checks that it writes, accepts and
 * rejects the same bytes as the generated codec. The encoder does not check the number of entries, because the core's
 * `messageEntriesLimit` is a quarter of `RAFT_ENTRIES_MAX`.
 */
export const APPEND: Procedure<AppendArgs, RaftAppendRes> = {
  ...RAFT_APPEND,
  args: {
    encode(writer, value) {
      raftHeaderCodec.encode(writer, value.header);
      writer.uhyperNumber(value.term);
      writer.uhyperNumber(value.prevIndex);
      writer.uhyperNumber(value.prevTerm);
      writer.uhyperNumber(value.commitIndex);
      writer.uhyperNumber(value.discardIndex);
      writer.uhyperNumber(value.round);
      writer.bool(value.needsSnapshot);
      writer.uint32(value.entries.length);
      if (value.entries.length > 0) writer.encoded(value.entries.encoded);
    },
    decode(reader) {
      const header = raftHeaderCodec.decode(reader);
      const term = reader.uhyperNumber("raft_append_args.term");
      const prevIndex = reader.uhyperNumber("raft_append_args.prev_index");
      const prevTerm = reader.uhyperNumber("raft_append_args.prev_term");
      const commitIndex = reader.uhyperNumber("raft_append_args.commit_index");
      const discardIndex = reader.uhyperNumber("raft_append_args.discard_index");
      const round = reader.uhyperNumber("raft_append_args.round");
      const needsSnapshot = reader.bool("raft_append_args.needs_snapshot");
      const entries = readEntries(reader, prevIndex + 1);
      return { header, term, prevIndex, prevTerm, commitIndex, discardIndex, round, needsSnapshot, entries };
    },
  },
};

/** Validates the entries and returns a view of them. That keeps the call's buffer alive, but it holds little else. */
function readEntries(reader: XdrReader, firstIndex: LogIndex): EntryRun {
  const count = reader.arrayLength(RAFT_ENTRIES_MAX, ENTRY_FIXED_BYTES, "raft_append_args.entries");
  if (count === 0) return EntryRun.NONE;
  const start = reader.position;
  const starts = [0];
  while (starts.length <= count) {
    reader.uhyperNumber("raft_entry.term");
    raftEntryKindCodec.decode(reader);
    reader.skipVarOpaque(RAFT_ENTRY_MAX, "raft_entry.data");
    starts.push(reader.position - start);
  }
  return new EntryRun(firstIndex, reader.viewFrom(start), starts);
}

export interface RaftHandlers extends Omit<RaftV1Handlers, "append"> {
  append(args: AppendArgs, context: CallContext): RaftAppendRes | Promise<RaftAppendRes>;
}

/** Returns the generated Raft service, with its append procedure replaced by `APPEND`. */
export function raftService(handlers: RaftHandlers): RpcService {
  // The cast is safe: only the append handler has another type, and its procedure is replaced below.
  const service = raftV1Service(handlers as Omit<RaftHandlers, "append">);
  const handler: RaftHandlers["append"] = (args, context) => handlers.append(args, context);
  const procedures = new Map(service.procedures).set(APPEND.proc, { procedure: APPEND, handler });
  return { ...service, procedures };
}
