import { collectGarbage } from "../../base/garbage-collector.ts";
import { memoryLimit } from "../../base/memory-limit.ts";

/** The share of the process's memory that large messages may free between two checks. */
const CHECK_SHARE = 1 / 32;
/** Garbage is left to V8 while the process uses less than this share of its memory. */
const AMPLE_SHARE = 1 / 2;

/** Collects the buffers of large messages in a small container. At V8's own pace, they would double their memory. */
export class LargeGarbage {
  private bytes = 0;

  /** Notes that a message of this size is no longer needed. */
  readonly add = (bytes: number): void => {
    const limitBytes = memoryLimit.latest.bytes;
    this.bytes += bytes;
    if (this.bytes < CHECK_SHARE * limitBytes) return;
    this.bytes = 0;
    if (process.memoryUsage.rss() > AMPLE_SHARE * limitBytes) collectGarbage();
  };
}
