import { closeSync, existsSync, openSync, readFileSync, statSync } from "node:fs";
import { join, normalize } from "node:path";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import type { EtcdGatewayOptions } from "../../kv/etcd/gateway.ts";
import type { PortOptions } from "../../kv/front/client-port.ts";
import { RAFT_MEMBERS_MAX } from "../../kv/gen/raft.ts";
import { memberAddress } from "../../kv/native/members/address.ts";
import type { PeerList } from "../../kv/native/members/cluster-search.ts";
import type { KvServerOptions } from "../../kv/native/process/server.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { HOLDABLE_RELEASES, holdFor, type LevelHold } from "../../kv/protocol/releases.ts";
import { snapshotFileAt } from "../../kv/snapshot-file/file-on-disk.ts";
import type { StoredSnapshotFile } from "../../kv/snapshot-file/reader.ts";
import { formatAddress, parseAddress, RpcAddressError } from "../../oncrpc/index.ts";
import { DEFAULT_ELECTION_TIMEOUT_MS, RANGE_BYTES } from "../policy.ts";
import { usageText } from "../usage-text.ts";
import { firstAdminsOf } from "./admin-option.ts";
import { type EtcdFlags, etcdOptions } from "./etcd-options.ts";
import { parseJoinList, parsePeerList } from "./peer-list.ts";
import type { LogFormat } from "./server-log.ts";

/** The parsed flags of `kv_server`. `program.ts` describes each flag. */
export interface ServerFlags extends EtcdFlags {
  readonly dev?: true;
  readonly id?: number | "auto";
  readonly port?: number;
  readonly peers?: string;
  readonly join?: string;
  readonly host: string;
  readonly advertise?: string;
  readonly dataDir?: string;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs?: number;
  readonly requestTimeoutMs: number;
  readonly maxConnections: number;
  readonly maxValueBytes: number;
  readonly logRetainMib: number;
  readonly keyMemoryMib?: number;
  readonly diskReserveMib?: number;
  readonly compatibleWith?: string;
  readonly certs?: string;
  readonly admin?: string;
  readonly audit?: string;
  readonly insecure?: true;
  readonly restore?: string;
  readonly inspect?: true;
  readonly salvage?: string;
  readonly keepRevisions?: boolean;
  readonly acceptLoss?: true;
  readonly acceptNetworkDisk?: true;
  readonly rpcbind?: true;
  readonly http?: string;
  readonly httpData?: boolean;
  readonly httpAllowPlain?: boolean;
  readonly httpNames?: string;
  readonly httpOrigins?: string;
  readonly logFormat: LogFormat;
}

/**
 * Validates the flags, and converts them to the options of the native engine.
 * @throws KvServerError `USAGE`
 */
export function serverOptions(flags: ServerFlags): Omit<KvServerOptions, "onEvent"> {
  const { host, heartbeatMs, electionTimeoutMs = DEFAULT_ELECTION_TIMEOUT_MS } = flags;
  const given = required("--id <number>", flags.id);
  const port = required("--port <number>", flags.port);
  if (electionTimeoutMs < 2 * heartbeatMs)
    throw usage(
      `--election-timeout-ms=${electionTimeoutMs} must be at least twice --heartbeat-ms=${heartbeatMs}`,
    );
  if (flags.dataDir === "") throw usage("--data-dir is empty");
  if (given === "auto" && flags.dataDir === undefined)
    throw usage("--id=auto needs --data-dir, because the name of the default directory contains the id");
  const dataDir = normalize(flags.dataDir ?? `kv_data/server-${given}`);
  const named = parsePeerList(flags.peers ?? "");
  const advertise = checkAddresses(
    flags,
    given === "auto" ? undefined : ownAddressIn(named, given, port, host),
  );
  const id = given === "auto" ? founderId(flags, named, advertise) : given;
  const peers = othersOf(named, id, advertise);
  if (given === "auto" && id !== 0 && peers.addresses.length === 0 && !belongsToCluster(dataDir))
    throw usage(
      "--id=auto needs other servers in --peers, or this server would form a second cluster after losing its disk; for a single-server cluster, use --id=1",
    );
  if (flags.peers?.trim() === "" && !belongsToCluster(dataDir))
    throw usage("--peers is empty; list the cluster's servers, or omit the flag for a single-server cluster");
  const isAlone = peers.addresses.length === 0 && flags.join === undefined;
  const isPortPrivate = process.env["SUNDIAL_PRIVATE_PORT"] === String(port);
  return {
    id,
    isIdAutomatic: given === "auto",
    peers,
    join: membersToJoin(flags, advertise),
    dataDir,
    checksForFormerCluster: isAlone && !isPortPrivate && stateOf(dataDir) === "new",
    ...(flags.restore !== undefined && { restore: restoreSource(flags.restore, dataDir) }),
    ...(flags.keepRevisions === true && { keepRevisions: true }),
    acceptLoss: flags.acceptLoss === true,
    acceptNetworkDisk: flags.acceptNetworkDisk === true,
    heartbeatMs,
    electionTimeoutMs,
    suspectsEarly: flags.electionTimeoutMs === undefined,
    logRetainBytes: flags.logRetainMib * 2 ** 20,
    ...(flags.keyMemoryMib !== undefined && { keyMemoryBytes: flags.keyMemoryMib * 2 ** 20 }),
    ...(flags.diskReserveMib !== undefined && { diskReserveBytes: flags.diskReserveMib * 2 ** 20 }),
    ...(flags.compatibleWith !== undefined && { hold: levelHold(flags.compatibleWith) }),
    ...portOptions(flags, advertise),
  };
}

function levelHold(version: string): LevelHold {
  const hold = holdFor(version);
  if (hold !== undefined) return hold;
  throw usage(
    `--compatible-with must be one of ${HOLDABLE_RELEASES.join(", ")}; got ${JSON.stringify(version)}. This release writes data that only those can run, so remove the flag from all servers before you upgrade`,
  );
}

/** Returns a founding member's id for `--id=auto`, from its entry in `--peers`, or 0 if it must wait to be added. */
function founderId({ join }: ServerFlags, { addresses, ids }: PeerList, own: string): number {
  if (addresses.length === 0) return join === undefined ? 1 : 0;
  return ids.get(own) ?? addresses.indexOf(own) + 1;
}

/**
 * Validates the flags, and converts them to the options of an etcd gateway.
 * @throws KvServerError `USAGE`
 */
export function gatewayOptions(flags: ServerFlags): Omit<EtcdGatewayOptions, "onEvent"> {
  const port = required("--port <number>", flags.port);
  // Do not require --advertise without TLS. A gateway has no peers, and uses that address only to check its
  // certificate.
  const advertise = checkAddresses(
    flags,
    flags.certs === undefined ? formatAddress(flags.host, port) : undefined,
  );
  return {
    etcd: etcdOptions(flags, process.env),
    lockValidityMs: flags.etcdLockValidityMs,
    acceptsUnsafeVersion: flags.etcdAcceptUnsafeVersion,
    ...portOptions(flags, advertise),
  };
}

function portOptions(flags: ServerFlags, advertise: string): Omit<PortOptions, "onEvent"> {
  return {
    host: flags.host === "localhost" ? "127.0.0.1" : flags.host,
    port: flags.port!,
    advertise,
    requestTimeoutMs: flags.requestTimeoutMs,
    connectionsLimit: flags.maxConnections,
    ...(flags.certs !== undefined && {
      certs: { directory: flags.certs, takesPlain: flags.insecure === true },
    }),
    admins: firstAdminsOf(flags),
    limits: { valueBytes: flags.maxValueBytes, rangeBytes: RANGE_BYTES },
  };
}

function usage(message: string, cause?: unknown): KvServerError {
  return new KvServerError("USAGE", message, cause);
}

/** Requires a flag. commander's own check is not used, because it would report a misspelled flag as missing. */
function required<Value>(flag: string, value: Value | undefined): Value {
  if (value !== undefined) return value;
  throw usage(usageText({ message: `required option '${flag}' not specified` }, "kv_server"));
}

/**
 * Opens the source of `--restore`. If the data directory already belongs to a cluster, the source may not be needed, so
 * an error is returned instead of thrown.
 */
function restoreSource(path: string, dataDir: string): NonNullable<KvServerOptions["restore"]> {
  try {
    return readable(path);
  } catch (error) {
    if (error instanceof KvServerError && belongsToCluster(dataDir)) return { path, error };
    throw error;
  }
}

function readable(path: string): StoredSnapshotFile | { readonly directory: string } {
  const found = existsSync(path) ? statSync(path) : undefined;
  if (found?.isFIFO() || found?.isSocket())
    throw usage(
      `--restore=${path} is a pipe or a socket; save the backup to a file, and give that file's path`,
    );
  if (found?.isDirectory()) {
    if (existsSync(join(path, "identity.json"))) return { directory: path };
    throw usage(
      `--restore=${path} is a directory, but not a data directory; give the path of the backup file`,
    );
  }
  try {
    closeSync(openSync(path, "r"));
    return snapshotFileAt(path);
  } catch (error) {
    throw usage(
      `--restore=${path} cannot be read: ${describeSystemError(error)}; correct the path, or remove --restore if this server is to join a running cluster`,
      error,
    );
  }
}

/**
 * Validates the listen and advertise addresses, and returns the advertise address.
 * @param named  this server's address in `--peers`, which is the default for `--advertise`
 */
function checkAddresses(flags: ServerFlags, named: string | undefined): string {
  const { host, port, advertise = named } = flags;
  if (host === "") throw usage("--host is empty");
  const problems: string[] = [];
  if (!isLoopbackHost(host) && flags.insecure !== true && flags.certs === undefined)
    problems.push(
      `--host=${host} is reachable from other machines without encryption or authentication; enable TLS with --certs (see kv_client cert), or allow this with --insecure`,
    );
  if ((host === "0.0.0.0" || host === "::") && advertise === undefined)
    problems.push(`--host=${host} is not an address that others can connect to; add --advertise=<host:port>`);
  if (problems.length > 0) throw usage(problems.join("; and "));
  if (advertise === undefined) return formatAddress(host, port!);
  try {
    return memberAddress(advertise);
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    throw usage(`--advertise: ${error.message}`);
  }
}

/** Returns the address that `--peers` lists for this server's id, unless it conflicts with `--host` or `--port`. */
function ownAddressIn({ ids }: PeerList, id: number, port: number, host: string): string | undefined {
  const address = [...ids.keys()].find((one) => ids.get(one) === id);
  if (address === undefined) return undefined;
  const own = parseAddress(address);
  return own.port === port && (isLoopbackHost(own.host) || !isLoopbackHost(host)) ? address : undefined;
}

/** `--peers` without this server itself, which may be in it, so that all servers can have the same list. */
function othersOf({ addresses, ids }: PeerList, id: number, own: string): PeerList {
  for (const [address, named] of ids) {
    if ((address === own) !== (named === id))
      throw usage(
        `--peers lists ${named}@${address}, but this server is ${id}@${own}; correct the id or the address`,
      );
  }
  const others = addresses.filter((address) => address !== own);
  if (others.length >= RAFT_MEMBERS_MAX)
    throw usage(
      `--peers lists ${others.length} other servers, but a cluster can have at most ${RAFT_MEMBERS_MAX} servers`,
    );
  return { addresses: others, ids: new Map([...ids].filter(([address]) => address !== own)) };
}

function membersToJoin({ join, peers, restore }: ServerFlags, own: string): readonly string[] {
  if (join === undefined) return [];
  const members = parseJoinList(join);
  if (peers !== undefined && peers.trim() !== "")
    throw usage(
      "--join and --peers cannot be used together: --join is for an existing cluster, and --peers forms a new cluster",
    );
  if (restore !== undefined)
    throw usage(
      "--join and --restore cannot be used together: a joining server receives its data from the cluster",
    );
  const others = members.filter((address) => address !== own);
  if (others.length > 0) return others;
  throw usage(`--join: ${own} is this server's own address; list existing members of the cluster`);
}

/** Whether the data directory already belongs to a cluster. Its stored member list then overrides `--peers`. */
function belongsToCluster(dataDir: string): boolean {
  return stateOf(dataDir) === "inCluster";
}

/** Looks at the data directory without locking it. If it is unreadable, the server reports that when it opens it. */
function stateOf(dataDir: string): "new" | "inCluster" | "unreadable" {
  try {
    const { cluster } = JSON.parse(readFileSync(join(dataDir, "identity.json"), "utf8"));
    return cluster === null ? "new" : "inCluster";
  } catch (error) {
    return errnoOf(error) === "ENOENT" ? "new" : "unreadable";
  }
}
