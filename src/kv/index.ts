/**
 * A client of a Sundial cluster: a replicated key-value store that speaks Sun RPC.
 *
 * ```ts
 * import { KvClient } from "sundial-kv";
 *
 * const kv = new KvClient({ servers: ["localhost:9001", "localhost:9002", "localhost:9003"] });
 * const { revision } = await kv.put("mykey", "Hello World");
 * const pair = await kv.get("mykey");
 * console.log(pair?.value.toString());
 * await kv.put("mykey", "Hello again", { ifRevision: revision });
 * for await (const { key } of kv.scan({ prefix: "my" })) console.log(key.toString());
 * kv.close();
 * ```
 *
 * This folder contains the whole store: the `client`, the shared `protocol`, the server's `front`, the two engines
 * (`native` and `etcd`) and `platform` support. Start reading at `client/kv-client.ts`.
 */

import "../base/require-node.ts";

export { RpcAddressError } from "../oncrpc/errors.ts";
export { KvAccess, type KvAccessChange } from "./client/admin/kv-access.ts";
export {
  type KvAddMemberOptions,
  KvCluster,
  type KvMembersOptions,
} from "./client/admin/kv-cluster.ts";
export type { KvSnapshot } from "./client/admin/kv-snapshot.ts";
export type { KvLimit, KvSettingChanges, KvSettings } from "./client/admin/settings.ts";
export type {
  KvAddOptions,
  KvCallOptions,
  KvCountOptions,
  KvListOptions,
  KvPutOptions,
  KvRangeOptions,
  KvReadOptions,
  KvReplicasOptions,
  KvWriteOptions,
} from "./client/arguments/call-options.ts";
export type { KvBytes } from "./client/arguments/key-value-bytes.ts";
export { type KvCallEnd, type KvCallHook, type KvCallStart, observeCalls } from "./client/calls/call-hook.ts";
export type { OnOutage } from "./client/calls/outages.ts";
export type { TransportFactory } from "./client/client-world.ts";
export * from "./client/errors.ts";
export {
  json,
  type KvCodec,
  type KvInput,
  type KvJsonOptions,
  type KvSchema,
  text,
} from "./client/keys/codecs.ts";
export type { KvKeyCondition, KvRangeCondition } from "./client/keys/conditions.ts";
export type {
  KvEntriesOptions,
  KvEntry,
  KvEntryList,
  KvEntryOptions,
  KvHistoryOptions,
  KvHistoryPage,
  KvVersion,
} from "./client/keys/entries.ts";
export type { KvKeyEntry, KvKeyList, KvPair, KvRange, KvServerReport } from "./client/keys/results.ts";
export type { KvLogChange, KvLogEntry, KvLogOptions, KvLogPage } from "./client/keys/revision-log.ts";
export type { KvKeyText, KvTypedChange, KvTypedPair } from "./client/keys/scope.ts";
export type { KvChangeRef, KvChangeStamp, KvStampOptions } from "./client/keys/stamps.ts";
export type {
  KvDeleteRangeOptions,
  KvSpanOptions,
  KvTransaction,
  KvTransactionOutcome,
  KvTransactionRange,
} from "./client/keys/transaction.ts";
export { KvClient, type KvClientOptions } from "./client/kv-client.ts";
export type { KvHolder } from "./client/locks/holders.ts";
export type { KvLease, KvLeaseOptions, KvLeaseState, KvLeases } from "./client/locks/leases.ts";
export type { KvLock, KvLockOptions } from "./client/locks/locks.ts";
export type { KvCache, KvCacheChanges, KvCacheOptions } from "./client/recipes/cache.ts";
export type { KvLeadOptions } from "./client/recipes/lead.ts";
export type {
  KvNamespace,
  KvNamespaceOptions,
  KvTypedBatch,
  KvTypedHistoryPage,
  KvTypedRange,
} from "./client/recipes/namespace.ts";
export type { KvRegisterOptions, KvRegistration } from "./client/recipes/registration.ts";
export type { KvConfig, KvConfigOptions } from "./client/recipes/settings.ts";
export type { KvUpdate } from "./client/recipes/update-attempt.ts";
export type { KvBatch, KvChange, KvWatchOptions } from "./client/watches/watch.ts";
export {
  KV_KEY_MAX,
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  KV_RANGE_MAX,
  KV_VALUE_MAX,
  type KvAccessOk,
  type KvChangeMembersOk,
  type KvDeleteOk,
  type KvHeader,
  type KvMember,
  type KvMembersOk,
  type KvPutOk,
  type KvReplicasOk,
  type KvRight,
  KvRole,
  type KvSeat,
  type KvServerStatus,
  KvStanding,
  KvStatus,
  type KvWhoamiOk,
} from "./gen/kv.ts";
export { CertificateError } from "./platform/certs/errors.ts";
export { certificates } from "./platform/certs/transport.ts";
