import type { EmbeddedServerError } from "./errors.ts";

/** A line of a server's log, with the fields of `kv_server --log-format=json`. */
export interface ServerLogEntry {
  /** The time in ISO 8601 format. */
  readonly time: string;
  readonly level: "info" | "warning" | "error";
  /** The server's id. It is 0 for a gateway, and null if it is unknown. */
  readonly server: number | null;
  /** The kind of event, such as `elected`. */
  readonly event?: string;
  readonly text: string;
}

/** The options that both `startServer` and `startCluster` accept. */
export interface CommonOptions {
  /** Receives each line of the log. By default, the log is discarded. */
  readonly onLog?: ((entry: ServerLogEntry) => void) | undefined;
  /** Called when a started server ends unexpectedly. By default, a process warning is emitted. The server is not restarted. */
  readonly onError?: ((error: EmbeddedServerError) => void) | undefined;
  /** The interval between an idle leader's heartbeats. Default: 100. */
  readonly heartbeatMs?: number | undefined;
  /** The time without contact with the leader before a follower starts an election. Default: adaptive, up to 1,000. */
  readonly electionTimeoutMs?: number | undefined;
  /** The maximum time to respond to a request. Default: 3,000. */
  readonly requestTimeoutMs?: number | undefined;
  /** The maximum number of client connections. Default: 4,096. */
  readonly maxConnections?: number | undefined;
  /** The maximum size of a value. Default: `KV_VALUE_MAX`. */
  readonly maxValueBytes?: number | undefined;
  /** The amount of log to keep for a server that is down. Default: 256. */
  readonly logRetainMib?: number | undefined;
  /** The memory for keys and their history. Default: half of the server's memory. */
  readonly keyMemoryMib?: number | undefined;
  /**
   * The disk space that puts must leave for deletes. Default: 44 to 300, depending on the number of keys, and at most
   * 60% of the volume.
   */
  readonly diskReserveMib?: number | undefined;
  /** Keeps a downgrade to this release possible, such as `"2.0.0"`. */
  readonly compatibleWith?: string | undefined;
  /** Starts a new cluster from this backup file, or from a surviving server's data directory. */
  readonly restore?: string | undefined;
  /** With `restore`, continues from the backup's last revision. Later revisions and fencing tokens are reused. */
  readonly keepRevisions?: boolean | undefined;
  /** Allows a data directory on a network file system. */
  readonly acceptNetworkDisk?: boolean | undefined;
}

/** The identity in the client certificate of a temporary cluster. */
export interface ClusterUser {
  readonly user: string;
  readonly groups?: readonly string[] | undefined;
}

export interface ClusterOptions extends CommonOptions {
  /** The number of servers. Default: 3. */
  readonly size?: number | undefined;
  /**
   * Enables TLS with a temporary CA. The cluster's clients connect as this user, who administers a new cluster.
   * A backup keeps its permissions. If it has any, it is readable only with this option.
   */
  readonly tls?: ClusterUser | undefined;
}

/**
 * The flags of `kv_server` (docs/reference/kv_server.md), in camel case. A list is an array or a comma-separated
 * string.
 */
export interface ServerOptions extends CommonOptions {
  /** The server's id, unique in the cluster. Required with `peers` or `join`. Default: 1. */
  readonly id?: number | "auto" | undefined;
  /**
   * The TCP port. Required with `peers`, `join`, `advertise`, or a `host` other than localhost. Default: 0, which
   * chooses a free port at the first start, and the same port whenever the data directory is used again.
   */
  readonly port?: number | undefined;
  /** The initial members, each as `host:port` or `id@host:port`. Default: a single-server cluster. */
  readonly peers?: string | readonly string[] | undefined;
  /** The addresses of members of a running cluster, to which this server has been added. */
  readonly join?: string | readonly string[] | undefined;
  /** The address to listen on. Default: `localhost`. */
  readonly host?: string | undefined;
  /** The `host:port` at which others reach this server. Default: `host` and `port`. */
  readonly advertise?: string | undefined;
  /** The data directory, which is never deleted. Default: `./kv_data/server-<id>`. */
  readonly dataDir?: string | undefined;
  /** Starts with the remaining entries after the end of the log was lost. See docs/operations/troubleshooting.md. */
  readonly acceptLoss?: boolean | undefined;
  /** The directory of the server's TLS certificates. Default: no encryption. */
  readonly certs?: string | undefined;
  /**
   * With `certs`, the administrators of a new cluster, as `user:NAME` or `group:NAME`, or `anyone`. Default: the user
   * `admin` and the group `admin`.
   */
  readonly admin?: string | readonly string[] | undefined;
  /** Allows unencrypted connections on a non-loopback address, or together with `certs`. */
  readonly insecure?: boolean | undefined;
  /** The path of the audit log. */
  readonly audit?: string | undefined;
  /** Registers the server with the local rpcbind. */
  readonly rpcbind?: boolean | undefined;
  /** The port or `host:port` for the status page, metrics and health checks. */
  readonly http?: number | string | undefined;
  /** Also serves the HTTP API and the key browser on the `http` port. */
  readonly httpData?: boolean | undefined;
  /** With `certs` and `insecure`, the `http` port also accepts plain HTTP, while a cluster moves to TLS. */
  readonly httpAllowPlain?: boolean | undefined;
  /** Additional host names that the `http` port accepts when `certs` is not set. */
  readonly httpNames?: string | readonly string[] | undefined;
  /** The origins whose web pages may use the HTTP API (CORS). */
  readonly httpOrigins?: string | readonly string[] | undefined;
  /** `etcd` runs a gateway to an etcd cluster instead of a member. Default: `sundial`. */
  readonly engine?: "sundial" | "etcd" | undefined;
  /** The endpoints of etcd, such as `https://host:2379`. */
  readonly etcd?: string | readonly string[] | undefined;
  /** The path of the CA certificate for verifying etcd. */
  readonly etcdCacert?: string | undefined;
  /** The path of the client certificate for etcd. */
  readonly etcdCert?: string | undefined;
  /** The path of the private key for `etcdCert`. */
  readonly etcdKey?: string | undefined;
  /** The etcd user, as `name` or `name:password`. */
  readonly etcdUser?: string | undefined;
  /** The password for `etcdUser`. */
  readonly etcdPassword?: string | undefined;
  /** The longest time that a lock stays valid without a renewal, and the pause of locks after a restore of etcd. */
  readonly etcdLockValidityMs?: number | undefined;
  /** Serves from a release of etcd with known bugs that cause stale reads or break locks. */
  readonly etcdAcceptUnsafeVersion?: boolean | undefined;
}
