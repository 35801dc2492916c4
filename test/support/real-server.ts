import { execFileSync } from "node:child_process";
import type { KvStatusRes } from "../../src/kv/gen/kv.ts";
import { KvV1Client } from "../../src/kv/gen/kv.ts";
import { certificates } from "../../src/kv/index.ts";
import { RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import { KV_SERVER } from "./child-programs.ts";
import { type ProcessOptions, RestartableServer } from "./restartable-server.ts";

export interface KvServerOptions extends ProcessOptions {
  /** The host that clients connect to. Any other than the default, localhost, also needs `--host` in `flags`. */
  readonly host?: string;
  readonly port: number;
  /** Further flags, which override the flags that the other options set. */
  readonly flags: readonly string[];
  /** The Node.js program. Default: the program that runs this process. */
  readonly node?: string;
  readonly nodeFlags?: readonly string[];
  /** Default: this repository's `kv_server`. */
  readonly executable?: string;
}

export interface RealServerOptions extends KvServerOptions {
  readonly id: number;
  readonly dataDir: string;
}

const STATUS_TIMEOUT_MS = 2_000;
const ACCEPT_UNSAFE_ETCD = "--etcd-accept-unsafe-version";
/** The flag with which a new cluster with TLS starts without permissions. */
const OPEN_CLUSTER = "--admin=anyone";

const helpTexts = new Map<string, string>();

/** Whether a release has a flag. Releases before 2.0 reject the flags that make 2.0 behave as they do. */
function knowsFlag(executable: string, flag: string): boolean {
  if (executable === KV_SERVER) return true;
  const read = (): string => execFileSync(process.execPath, [executable, "--help"], { encoding: "utf8" });
  return helpTexts.getOrInsertComputed(executable, read).includes(flag);
}

/** Keeps only the last `--name=value` of each name, so that a test can replace a default. `kv_server` rejects repeated flags. */
export function overriding(flags: readonly string[]): string[] {
  return flags.filter((flag, at) => {
    const name = /^--[\w-]+=/.exec(flag)?.[0];
    return name === undefined || flags.findLastIndex((other) => other.startsWith(name)) === at;
  });
}

/** A `kv_server` with either engine. */
abstract class KvServer extends RestartableServer {
  readonly host: string;
  readonly port: number;
  /** A change takes effect at the next start. */
  flags: readonly string[];
  /** A change takes effect at the next start, so that another version can continue with the data. */
  executable: string;
  /** The directory of client certificates for `connect`, if the server requires TLS. */
  certs: string | undefined;
  /**
   * Whether a new cluster with TLS gets the administrators that users get. Otherwise it starts without permissions, as the
   * clusters of earlier releases did, so that a test can choose its users and make the first grant.
   */
  hasDefaultAdmins = false;
  private readonly nodeCommand: readonly string[];
  private readonly ownFlags: readonly string[];

  constructor(name: string, ownFlags: readonly string[], options: KvServerOptions) {
    super(name, options);
    this.host = options.host ?? "localhost";
    this.port = options.port;
    this.flags = options.flags;
    this.executable = options.executable ?? KV_SERVER;
    this.nodeCommand = [options.node ?? process.execPath, ...(options.nodeFlags ?? [])];
    this.ownFlags = ownFlags;
  }

  get address(): string {
    return `${this.host}:${this.port}`;
  }

  protected get unwrappedCommand(): string[] {
    return [
      ...this.nodeCommand,
      this.executable,
      ...overriding([...this.ownFlags, ...this.adminFlags, ...this.flags]),
    ];
  }

  private get adminFlags(): string[] {
    const hasTls = this.flags.some((flag) => flag.startsWith("--certs"));
    return hasTls && !this.hasDefaultAdmins && knowsFlag(this.executable, "--admin") ? [OPEN_CLUSTER] : [];
  }

  async status(): Promise<KvStatusRes> {
    const rpc = this.connect();
    try {
      return await new KvV1Client(rpc).status();
    } finally {
      rpc.close();
    }
  }

  /** Returns a new client, which the caller must close. */
  connect(timeoutMs: number = STATUS_TIMEOUT_MS): RpcClient {
    const host = this.host === "localhost" ? "127.0.0.1" : this.host;
    const at = { host, port: this.port };
    const transport = this.certs === undefined ? tcpTransport(at) : certificates(this.certs)(at);
    return new RpcClient(transport, { timeoutMs });
  }
}

/** A member of a Sundial cluster. */
export class RealServer extends KvServer {
  readonly id: number;
  readonly dataDir: string;

  constructor(options: RealServerOptions) {
    const { id, port, dataDir } = options;
    super(`server ${id}`, [`--id=${id}`, `--port=${port}`, `--data-dir=${dataDir}`], options);
    this.id = id;
    this.dataDir = dataDir;
  }
}

/** A gateway in front of etcd. It accepts an unsafe version, such as Debian's. */
export class RealGateway extends KvServer {
  /** @param etcd  etcd's endpoints, separated by commas */
  constructor(etcd: string, options: KvServerOptions) {
    super("the gateway", ["--engine=etcd", `--etcd=${etcd}`, `--port=${options.port}`], options);
  }

  protected override get unwrappedCommand(): string[] {
    return [
      ...super.unwrappedCommand,
      ...(knowsFlag(this.executable, ACCEPT_UNSAFE_ETCD) ? [ACCEPT_UNSAFE_ETCD] : []),
    ];
  }
}
