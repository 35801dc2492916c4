import { LogLimiter } from "../../../base/log-limiter.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import type { KvError } from "../../../kv/client/errors.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";

/** The minimum time between messages of one kind, because every read fails in the same way. */
const REPEAT_MS = 60_000;

/** Explains why reads from a mount fail, and decides whether the mount can recover. */
export class MountFailures {
  /** Resolves when the mount has failed permanently. */
  readonly fatal: Promise<CommandFailure>;
  private resolveFatal!: (failure: CommandFailure) => void;
  private readonly mountedRevision: number;
  private readonly note: (text: string) => Promise<void>;
  private readonly limiter = new LogLimiter(REPEAT_MS);

  /** @param mountedRevision  the value of `--revision`, or 0 */
  constructor(mountedRevision: number, note: (text: string) => Promise<void>) {
    this.mountedRevision = mountedRevision;
    this.note = note;
    this.fatal = new Promise((resolve) => {
      this.resolveFatal = resolve;
    });
  }

  onClusterError({ code, message }: KvError, revision: number): void {
    const end = (reason: string): void =>
      this.resolveFatal(new CommandFailure(ExitCode.REFUSED, reason, code));
    switch (code) {
      case "UNAVAILABLE":
        this.report(code, `${message}; reads from the mount block until a server responds`);
        break;
      case "DENIED":
        this.report(code, `${message}; reads from the mount fail until the permission is granted`);
        break;
      case "OTHER_CLUSTER":
        end("the cluster was restored or replaced; run this command again to mount the new cluster");
        break;
      case "COMPACTED":
      case "FUTURE_REVISION":
        if (revision !== 0 && revision === this.mountedRevision)
          end(`cannot read --revision ${revision}: ${message}; mount another revision`);
        break;
    }
  }

  onServerError(error: unknown): void {
    this.report("other", describeSystemError(error));
  }

  private report(kind: string, problem: string): void {
    if (this.limiter.allows(performance.now(), kind)) void this.note(problem);
  }
}
