import { createRequire } from "node:module";
import type * as Protobuf from "protobufjs/minimal.js";
import * as pb from "../gen/etcd.ts";
import { PREFIX_BYTES } from "./grpc-messages.ts";

// protobufjs is loaded with `require`. In the kv_server bundle, an import would be hoisted and would load it even
// without etcd.
const { Reader, Writer }: typeof Protobuf = createRequire(import.meta.url)("protobufjs/minimal.js");

/** A method of etcd's gRPC services. */
export interface Method<Request, Response> {
  readonly name: string;
  readonly path: string;
  /** Returns the request as a gRPC message, with its prefix. */
  encode(request: Request): Uint8Array;
  decode(response: Uint8Array): Response;
}

function method<Request, Response>(
  service: string,
  name: string,
  encode: (writer: Protobuf.Writer, request: Request) => Protobuf.Writer,
  decode: (reader: Protobuf.Reader, end: number) => Response,
): Method<Request, Response> {
  return {
    name,
    path: `/etcdserverpb.${service}/${name}`,
    encode(request) {
      // The prefix is a flag for compression, and the length, which is known only afterwards.
      const message = encode(Writer.create().bool(false).fixed32(0), request).finish() as Buffer;
      message.writeUInt32BE(message.length - PREFIX_BYTES, 1);
      return message;
    },
    decode: (response) => decode(Reader.create(response), response.length),
  };
}

export const RANGE: Method<pb.RangeRequest, pb.RangeResponse__Output> = method(
  "KV",
  "Range",
  pb.encodeRangeRequest,
  pb.decodeRangeResponse,
);
export const TXN: Method<pb.TxnRequest, pb.TxnResponse__Output> = method(
  "KV",
  "Txn",
  pb.encodeTxnRequest,
  pb.decodeTxnResponse,
);
export const COMPACT: Method<pb.CompactionRequest, pb.Done__Output> = method(
  "KV",
  "Compact",
  pb.encodeCompactionRequest,
  pb.decodeDone,
);
export const WATCH: Method<pb.WatchRequest, pb.WatchResponse__Output> = method(
  "Watch",
  "Watch",
  pb.encodeWatchRequest,
  pb.decodeWatchResponse,
);
export const LEASE_GRANT: Method<pb.LeaseGrantRequest, pb.LeaseResponse__Output> = method(
  "Lease",
  "LeaseGrant",
  pb.encodeLeaseGrantRequest,
  pb.decodeLeaseResponse,
);
export const LEASE_REVOKE: Method<pb.LeaseId, pb.Done__Output> = method(
  "Lease",
  "LeaseRevoke",
  pb.encodeLeaseId,
  pb.decodeDone,
);
export const LEASE_KEEP_ALIVE: Method<pb.LeaseId, pb.LeaseResponse__Output> = method(
  "Lease",
  "LeaseKeepAlive",
  pb.encodeLeaseId,
  pb.decodeLeaseResponse,
);
export const LEASE_TIME_TO_LIVE: Method<pb.LeaseTimeToLiveRequest, pb.LeaseTimeToLiveResponse__Output> =
  method("Lease", "LeaseTimeToLive", pb.encodeLeaseTimeToLiveRequest, pb.decodeLeaseTimeToLiveResponse);
export const LEASE_LEASES: Method<pb.Nothing, pb.LeaseLeasesResponse__Output> = method(
  "Lease",
  "LeaseLeases",
  pb.encodeNothing,
  pb.decodeLeaseLeasesResponse,
);
export const MEMBER_LIST: Method<pb.Nothing, pb.MemberListResponse__Output> = method(
  "Cluster",
  "MemberList",
  pb.encodeNothing,
  pb.decodeMemberListResponse,
);
export const MEMBER_STATUS: Method<pb.Nothing, pb.StatusResponse__Output> = method(
  "Maintenance",
  "Status",
  pb.encodeNothing,
  pb.decodeStatusResponse,
);
export const AUTHENTICATE: Method<pb.AuthenticateRequest, pb.AuthenticateResponse__Output> = method(
  "Auth",
  "Authenticate",
  pb.encodeAuthenticateRequest,
  pb.decodeAuthenticateResponse,
);
