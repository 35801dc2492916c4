import { type OnConnectionError, reporter } from "../contain.ts";
import { RpcProtocolError } from "../errors.ts";

/** The least time between two reports, because any peer can cause them. */
const INTERVAL_MS = 60_000;

const warn: OnConnectionError = (error, peer) => process.emitWarning(`${peer}: ${(error as Error).message}`);

/** Returns the function that reports calls that were lost because a peer's record mark was too long. */
export function wrongMarkReporter(
  hook: OnConnectionError = warn,
): (missingBytes: number, peer: string) => void {
  const report = reporter(hook);
  let reportedAtMs = -Infinity;
  return (missingBytes, peer) => {
    if (performance.now() - reportedAtMs < INTERVAL_MS) return;
    reportedAtMs = performance.now();
    const problem = `a record mark announced ${missingBytes} more bytes than arrived with its record`;
    report(new RpcProtocolError("BAD_MESSAGE", `${problem}, so a call was lost`), peer);
  };
}
