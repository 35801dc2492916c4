import { BURST_PERIODS_MAX } from "../../../kv/client/policy.ts";
import { Deadline } from "../../../kv/platform/deadline.ts";
import { processClock } from "../../../kv/platform/process-clock.ts";

/** A burst is delivered early when it uses about this much memory. */
const MAX_BURST_BYTES = 32 << 20;
const CHANGE_OVERHEAD_BYTES = 256;

/** A batch of a watch. Only those of the kind `changes` are merged. */
interface Batch {
  readonly kind: string;
  readonly changes: readonly { readonly key: Uint8Array; readonly value?: Uint8Array | undefined }[];
}

/**
 * Merges each burst of changes into one batch, which has the revision and position of the burst's end. A burst ends
 * when no change has arrived for `quietMs`. The caller remains responsible for closing `source`.
 */
export async function* debounced<Item extends Batch>(
  source: AsyncIterator<Item, void>,
  quietMs: number,
): AsyncGenerator<Item, void> {
  let pending: Promise<IteratorResult<Item, void>> | undefined;
  for (;;) {
    const { value: first } = await (pending ?? source.next());
    pending = undefined;
    if (first === undefined) return;
    if (first.kind !== "changes") {
      yield first;
      continue;
    }
    const burst = [first];
    let bytes = sizeOf(first);
    let quiet = new Deadline(processClock, quietMs);
    const latest = new Deadline(processClock, BURST_PERIODS_MAX * quietMs);
    while (bytes < MAX_BURST_BYTES && !latest.hasPassed) {
      pending = source.next();
      const earlier = quiet.leftMs < latest.leftMs ? quiet : latest;
      const next = await earlier.race(pending).catch(() => undefined);
      // End the burst after a timeout, an error or the end of the source. The outer loop then awaits `pending` again.
      if (next?.value === undefined) break;
      pending = undefined;
      if (next.value.kind !== "changes") continue;
      burst.push(next.value);
      bytes += sizeOf(next.value);
      quiet = new Deadline(processClock, quietMs);
    }
    yield { ...burst.at(-1)!, changes: burst.flatMap(({ changes }) => changes) };
  }
}

function sizeOf({ changes }: Batch): number {
  return changes.reduce(
    (sum, { key, value }) => sum + key.length + (value?.length ?? 0) + CHANGE_OVERHEAD_BYTES,
    0,
  );
}
