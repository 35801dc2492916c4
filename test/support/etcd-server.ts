import { type ProcessOptions, RestartableServer } from "./restartable-server.ts";

/** `SUNDIAL_ETCD=/path/to/etcd` selects another version. */
export const ETCD: string = process.env["SUNDIAL_ETCD"] ?? "etcd";

/** etcd's name for a member that is started without `--name`. */
const DEFAULT_NAME = "default";

export interface EtcdPeer {
  /** A cluster of one member needs no name. */
  readonly name?: string;
  readonly peerUrl: string;
}

export interface EtcdServerOptions extends EtcdPeer, ProcessOptions {
  /** The URL for clients. */
  readonly url: string;
  readonly dataDir: string;
  /** Further flags, which override the flags that the other options set. */
  readonly flags?: readonly string[];
  /** Default: {@link ETCD}. */
  readonly executable?: string;
}

/** A member of an etcd cluster. */
export class EtcdServer extends RestartableServer {
  readonly url: string;
  readonly dataDir: string;
  /** The flags that identify the member and its cluster. `etcdctl snapshot restore` needs them too. */
  readonly memberFlags: readonly string[];
  private readonly options: EtcdServerOptions;

  /** @param cluster  all members, including this member */
  constructor(options: EtcdServerOptions, cluster: readonly EtcdPeer[] = [options]) {
    super(options.name ?? "etcd", options);
    this.options = options;
    this.url = options.url;
    this.dataDir = options.dataDir;
    this.memberFlags = [
      ...(options.name === undefined ? [] : [`--name=${options.name}`]),
      `--data-dir=${options.dataDir}`,
      `--initial-advertise-peer-urls=${options.peerUrl}`,
      `--initial-cluster=${cluster.map(({ name = DEFAULT_NAME, peerUrl }) => `${name}=${peerUrl}`).join()}`,
    ];
  }

  /** The `host:port` for clients. */
  get address(): string {
    return new URL(this.url).host;
  }

  protected get unwrappedCommand(): string[] {
    const { executable = ETCD, url, peerUrl, flags = [] } = this.options;
    return [
      executable,
      ...this.memberFlags,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl}`,
      ...flags,
    ];
  }
}

/** Creates the members of a new cluster, without starting them. */
export function etcdServers(members: readonly EtcdServerOptions[]): EtcdServer[] {
  return members.map((member) => new EtcdServer(member, members));
}
