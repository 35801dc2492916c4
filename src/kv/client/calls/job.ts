import { KvError } from "../errors.ts";
import { hasCode, isOutage, isRejection } from "./try-failure.ts";

/** A cache, registration or candidacy, as the retry loop `Outages.outlast` sees it (section 19). */
export class Job {
  /** True once the cache has been loaded, the key has been put, or the candidate has joined the queue. */
  hasSucceeded = false;
  /** The reason why the servers deny or refuse the job's requests, until a request succeeds again. */
  denial: KvError | undefined;
  /** Whether the job outlasts an outage even before its first success. */
  readonly waitsForCluster: boolean;

  constructor(waitsForCluster: boolean = false) {
    this.waitsForCluster = waitsForCluster;
  }

  /** Whether the job repeats a request that has failed with this error. */
  retries(error: unknown): error is KvError {
    if (!this.hasSucceeded) return this.waitsForCluster && isOutage(error) && !isRejection(error);
    return error instanceof KvError && !endsJob(error) && !isResult(error);
  }
}

function endsJob(error: KvError): boolean {
  return hasCode(
    error,
    "CLOSED",
    "ABORTED",
    "OTHER_CLUSTER",
    "FUTURE_REVISION",
    "OUT_OF_LIMITS",
    "TOO_LARGE",
  );
}

/** Whether the error is a response that the job itself acts on. */
function isResult(error: KvError): boolean {
  return hasCode(error, "CONFLICT", "GONE", "COMPACTED", "NO_SPACE");
}
