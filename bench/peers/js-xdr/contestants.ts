/** The messages of the codec benchmark as js-xdr encodes and decodes them. */
import type { XdrType } from "@stellar/js-xdr";
import { RaftEntryKind } from "../../../src/kv/gen/raft.ts";
import * as messages from "../../workers/codec-messages.ts";
import { putArgsSchema } from "./kv.ts";
import {
  blockSchema,
  directoryListingSchema,
  fileAttributesSchema,
  jobSchema,
  samplesSchema,
} from "./messages.ts";
import { appendArgsSchema } from "./raft.ts";
import { rpcMsgSchema } from "./rpc.ts";

function contestant<Value>(schema: XdrType<Value>, value: Value): messages.PeerCodec {
  return { encode: () => schema.encode(value), decode: (bytes) => schema.decode(bytes) };
}

const append = messages.appendEntries.value;
const { header } = append;

/** The codec for each message, by the name of its XDR type. js-xdr needs `bigint` for all 64-bit integers. */
export const JS_XDR_CODECS: Readonly<Record<string, messages.PeerCodec>> = {
  raft_append_args: contestant(appendArgsSchema, {
    header: { ...header, cluster: BigInt(header.cluster), incarnation: BigInt(header.incarnation) },
    term: BigInt(append.term),
    prevIndex: BigInt(append.prevIndex),
    prevTerm: BigInt(append.prevTerm),
    commitIndex: BigInt(append.commitIndex),
    discardIndex: BigInt(append.discardIndex),
    round: BigInt(append.round),
    needsSnapshot: append.needsSnapshot,
    entries: append.entries.map(({ term, data }) => ({
      term: BigInt(term),
      kind: RaftEntryKind.RAFT_COMMAND,
      data,
    })),
  }),
  rpc_msg: contestant(rpcMsgSchema, messages.CALL),
  kv_put_args: contestant(putArgsSchema, {
    ...messages.PUT_ARGS,
    sequence: BigInt(messages.put.value.sequence),
  }),
  file_attributes: contestant(fileAttributesSchema, messages.attributes.value),
  directory_listing: contestant(directoryListingSchema, messages.listing.value),
  job: contestant(jobSchema, messages.strings.value),
  samples: contestant(samplesSchema, messages.numbers.value),
  block: contestant(blockSchema, messages.block.value),
};
