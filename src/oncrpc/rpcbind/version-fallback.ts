import { RpcAcceptedError } from "../errors.ts";
import { AcceptStat } from "../gen/rpc.ts";

/** A version of the binding protocol: 2 is the port mapper. */
export type RpcbindVersion = 2 | 3 | 4;

/** One request, in each version that supports it. */
export type ByVersion<T> = { readonly [Version in RpcbindVersion]?: () => Promise<T> };

const NEWEST_FIRST: readonly RpcbindVersion[] = [4, 3, 2];
export const OLDEST_FIRST: readonly RpcbindVersion[] = [2, 3, 4];

/** Uses the first version that both sides support, and does not retry what the peer lacks. */
export class VersionFallback {
  private readonly allowed: readonly RpcbindVersion[];
  private versions: readonly RpcbindVersion[];

  /** @param allowed  the versions to ask in */
  constructor(allowed: readonly RpcbindVersion[] = NEWEST_FIRST) {
    this.allowed = allowed;
    this.versions = allowed;
  }

  /**
   * @throws RpcAcceptedError of the last version that was tried, when the other side has none of `calls`
   * @throws RangeError when none of `calls` is allowed
   */
  async first<T>(calls: ByVersion<T>, order: readonly RpcbindVersion[] = NEWEST_FIRST): Promise<T> {
    const asked = order.filter((version) => calls[version] !== undefined && this.allowed.includes(version));
    const known = asked.filter((version) => this.versions.includes(version));
    let refusal: unknown = new RangeError(
      `this procedure is not available in version ${this.allowed.join(" or ")} of rpcbind`,
    );
    for (const version of known.length > 0 ? known : asked) {
      if (known.length > 0 && !this.versions.includes(version)) continue;
      try {
        return await calls[version]!();
      } catch (error) {
        if (!(error instanceof RpcAcceptedError) || !isLack(error)) throw error;
        refusal = error;
        this.learn(version, error);
      }
    }
    throw refusal;
  }

  private learn(version: RpcbindVersion, { mismatchInfo }: RpcAcceptedError): void {
    if (mismatchInfo === undefined) return;
    const { low, high } = mismatchInfo;
    this.versions = this.versions.filter((other) => other !== version && other >= low && other <= high);
  }
}

/** The other side has not got the version, or not the procedure. */
function isLack({ acceptStat }: RpcAcceptedError): boolean {
  return acceptStat === AcceptStat.PROG_MISMATCH || acceptStat === AcceptStat.PROC_UNAVAIL;
}
