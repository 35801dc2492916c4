import { RpcAcceptedError } from "../errors.ts";
import { AcceptStat } from "../gen/rpc.ts";

/** A version of the binding protocol: 2 is the port mapper. */
export type RpcbindVersion = 2 | 3 | 4;

/** The implementations of one request, indexed by rpcbind protocol version. */
export type ByVersion<T> = { readonly [Version in RpcbindVersion]?: () => Promise<T> };

const NEWEST_FIRST: readonly RpcbindVersion[] = [4, 3, 2];
export const OLDEST_FIRST: readonly RpcbindVersion[] = [2, 3, 4];

/** Tries rpcbind protocol versions until one is supported, and remembers which versions the server lacks. */
export class VersionFallback {
  private readonly allowed: readonly RpcbindVersion[];
  private versions: readonly RpcbindVersion[];

  /** @param allowed  the protocol versions that may be used */
  constructor(allowed: readonly RpcbindVersion[] = NEWEST_FIRST) {
    this.allowed = allowed;
    this.versions = allowed;
  }

  /**
   * Tries `calls` in the given order of versions, and returns the result of the first that the server supports.
   * @throws RpcAcceptedError from the last attempt, if the server supports none of them
   * @throws RangeError if none of their versions is allowed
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
        if (!(error instanceof RpcAcceptedError) || !isUnsupported(error)) throw error;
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

/** Whether the error means that the server lacks the version or the procedure. */
function isUnsupported({ acceptStat }: RpcAcceptedError): boolean {
  return acceptStat === AcceptStat.PROG_MISMATCH || acceptStat === AcceptStat.PROC_UNAVAIL;
}
