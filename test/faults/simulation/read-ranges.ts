import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { RpcError } from "../../../src/oncrpc/errors.ts";
import type { RangeEvent, RangeOutcome, SeenPair } from "../../support/histories/event.ts";
import type { SimulatedClient } from "../../support/simulated/client.ts";
import type { SimulatedClock } from "../../support/simulated/clock.ts";
import type { SimulatedHistory } from "../../support/simulated/history.ts";
import type { Dice } from "./dice.ts";

/** Reads all keys, or some of them, as of now, and mostly once more as of some revision before. */
export async function readRanges(
  client: SimulatedClient,
  { history, clock, at }: { history: SimulatedHistory; clock: SimulatedClock; at: number },
  dice: Dice,
): Promise<void> {
  const start = dice.oneIn(3) ? "k2" : "";
  const limit = dice.pick([1, 2, 1000]);
  const read = async (revision: number): Promise<number> => {
    const request = { op: "range", start, end: "", limit, consistency: "linearizable" } as const;
    const call = clock.nowMs;
    const outcome = await answerOf(client, at, { start, limit, revision });
    const event = { process: client.id, call, return: clock.nowMs, ...request, outcome };
    history.ranges.push(revision === 0 ? event : ({ ...event, at: revision } satisfies RangeEvent));
    return outcome.kind === "ok" ? outcome.revision : 0;
  };
  const revision = await read(0);
  if (revision > 0 && !dice.oneIn(3)) await read(dice.between(1, revision));
}

async function answerOf(
  client: SimulatedClient,
  at: number,
  query: { start: string; limit: number; revision: number },
): Promise<RangeOutcome> {
  try {
    const { result } = await client.callRange(at, query);
    if (result.status !== KvStatus.KV_OK) return { kind: "failed" };
    const { revision, more, pairs } = result.ok;
    const seen = pairs.map(
      ({ key, value, createRevision, modRevision, keyVersion }): SeenPair => ({
        key: Buffer.from(key).toString(),
        value: Buffer.from(value).toString(),
        createRevision,
        modRevision,
        keyVersion,
      }),
    );
    return { kind: "ok", revision, more, pairs: seen };
  } catch (error) {
    if (error instanceof RpcError) return { kind: "failed" };
    throw error;
  }
}
