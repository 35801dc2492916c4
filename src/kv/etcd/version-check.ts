import { KvStatus } from "../gen/kv.ts";
import { EtcdError } from "./errors.ts";
import { safeVersionFor } from "./versions.ts";

/** An etcd member that has responded. */
export interface MemberVersion {
  /** The member's name and URL, as far as they are known. */
  readonly member: string;
  /** Empty if the member denies access to its status. */
  readonly version: string;
}

/**
 * Keeps a gateway from starting to serve from an etcd that is known to break Sundial's guarantees.
 *
 * The check passes once and for good. A rolling upgrade of etcd can lead through an unsafe release of the next branch,
 * and must not stop the gateways.
 */
export class VersionCheck {
  hasPassed = false;
  private readonly look: () => Promise<readonly MemberVersion[]>;

  /** @param look  probes all members, including those that `--etcd` does not list */
  constructor(look: () => Promise<readonly MemberVersion[]>) {
    this.look = look;
  }

  /** Rejects with `EtcdError`: `UNSAFE_VERSION`, or `UNREACHABLE` if no member responds. */
  async run(): Promise<void> {
    const members = await this.look();
    if (members.length === 0)
      throw new EtcdError("UNREACHABLE", KvStatus.KV_UNAVAILABLE, "no etcd member has reported its version");
    const problem = unsafeVersionText(members);
    if (problem !== undefined) throw new EtcdError("UNSAFE_VERSION", KvStatus.KV_UNAVAILABLE, problem);
    this.hasPassed = true;
  }
}

/** Describes the first member with an unsafe version, and the remedy. Returns undefined if there is none. */
export function unsafeVersionText(members: readonly MemberVersion[]): string | undefined {
  const [first, ...others] = members.filter(({ version }) => safeVersionFor(version) !== undefined);
  if (first === undefined) return undefined;
  const { member, version } = first;
  const count = others.length === 0 ? "" : ` (${others.length + 1} members have an unsafe version)`;
  return `etcd member ${member} runs version ${version}, which has known bugs that cause stale reads or break locks${count}; upgrade etcd to ${safeVersionFor(version)} or a later patch release, or start the gateway with --etcd-accept-unsafe-version`;
}
