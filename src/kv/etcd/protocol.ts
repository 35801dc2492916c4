import { createRequire } from "node:module";
import type * as Grpc from "@grpc/grpc-js";
import type * as Loader from "@grpc/proto-loader";
import type * as pb from "../gen/etcd.ts";
import { packageFile } from "../platform/package-files.ts";

// gRPC is loaded with `require`. In the kv_server bundle, an import would be hoisted and would load it even without
// etcd.
const load = createRequire(import.meta.url);
export const grpc: typeof Grpc = load("@grpc/grpc-js");
const loader: typeof Loader = load("@grpc/proto-loader");

/** etcd's gRPC services. 64-bit integers are decoded as strings, because ids do not fit in a JavaScript number. */
const SERVICES = loader.loadSync(packageFile("idl/etcd.proto"), {
  longs: String,
  enums: String,
  defaults: true,
});

export type Method<Request, Response> = Grpc.MethodDefinition<Request, Response>;

function method<Request, Response>(service: string, name: string): Method<Request, Response> {
  return (SERVICES[`etcdserverpb.${service}`] as Grpc.ServiceDefinition)[name]!;
}

export const RANGE: Method<pb.RangeRequest, pb.RangeResponse__Output> = method("KV", "Range");
export const TXN: Method<pb.TxnRequest, pb.TxnResponse__Output> = method("KV", "Txn");
export const COMPACT: Method<pb.CompactionRequest, pb.Done__Output> = method("KV", "Compact");
export const WATCH: Method<pb.WatchRequest, pb.WatchResponse__Output> = method("Watch", "Watch");
export const LEASE_GRANT: Method<pb.LeaseGrantRequest, pb.LeaseResponse__Output> = method(
  "Lease",
  "LeaseGrant",
);
export const LEASE_REVOKE: Method<pb.LeaseId, pb.Done__Output> = method("Lease", "LeaseRevoke");
export const LEASE_KEEP_ALIVE: Method<pb.LeaseId, pb.LeaseResponse__Output> = method(
  "Lease",
  "LeaseKeepAlive",
);
export const LEASE_TIME_TO_LIVE: Method<pb.LeaseTimeToLiveRequest, pb.LeaseTimeToLiveResponse__Output> =
  method("Lease", "LeaseTimeToLive");
export const LEASE_LEASES: Method<pb.Nothing, pb.LeaseLeasesResponse__Output> = method(
  "Lease",
  "LeaseLeases",
);
export const MEMBER_LIST: Method<pb.Nothing, pb.MemberListResponse__Output> = method("Cluster", "MemberList");
export const MEMBER_STATUS: Method<pb.Nothing, pb.StatusResponse__Output> = method("Maintenance", "Status");
export const AUTHENTICATE: Method<pb.AuthenticateRequest, pb.AuthenticateResponse__Output> = method(
  "Auth",
  "Authenticate",
);
