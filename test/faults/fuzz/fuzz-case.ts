/** One case of a fuzz run, made of its seed and number alone, so that it can be played again by itself. */
import { Chance } from "./chance.ts";
import { frame } from "./framing.ts";
import { fuzzMessage } from "./fuzz-message.ts";
import { readRecords } from "./record-stream.ts";

/** What is done to the connection when all was sent. "abort": it is torn down, without waiting for anything. */
export type Ending = "open" | "half-close" | "abort";

export interface FuzzCase {
  readonly seed: number;
  readonly number: number;
  /** Most often one. */
  readonly messages: readonly Buffer[];
  /** The messages as records, or as what there is in their place. */
  readonly stream: Buffer;
  /** Where the stream is cut into chunks, in order. */
  readonly cuts: readonly number[];
  readonly ending: Ending;
  /** What is odd about it, for people to read. */
  readonly story: readonly string[];
}

/** Streams that are longer are not sent byte by byte. */
const DRIPPED_BYTES_MAX = 300;

export function fuzzCase(seed: number, number: number): FuzzCase {
  const chance = new Chance(seed, number);
  const story: string[] = [];
  const count = chance.weighted([
    [40, 1],
    [6, 2],
    [4, chance.between(3, 8)],
  ]);
  const messages = Array.from({ length: count }, () => fuzzMessage(chance, story));
  if (count > 1 && chance.oneIn(8)) {
    story.push("one of the messages again, with the xid that it had");
    messages.push(Buffer.from(chance.pick(messages)));
  }
  const whole = Buffer.concat(messages.map((message) => frame(message, chance, story)));
  const isCutOff = chance.oneIn(40);
  if (isCutOff) story.push("the stream is cut off");
  const stream = isCutOff ? whole.subarray(0, chance.below(whole.length + 1)) : whole;
  const ending = endingOf(stream, chance);
  if (ending !== "open") story.push(ending);
  return { seed, number, messages, stream, cuts: cutsOf(stream, chance), ending, story };
}

/** Where the server has to wait for more, and where there is nothing to answer, an answer comes only at the end. */
function endingOf(stream: Buffer, chance: Chance): Ending {
  if (chance.oneIn(50)) return "abort";
  const mustEnd = readRecords(stream).end === "unfinished" || stream.length === 0;
  return mustEnd || chance.oneIn(25) ? "half-close" : "open";
}

function cutsOf(stream: Buffer, chance: Chance): number[] {
  const way = chance.weighted([
    [40, "none"],
    [12, "anywhere"],
    [6, "near the beginning"],
    [1, "everywhere"],
  ] as const);
  const places = (count: number, limit: number): number[] =>
    [...new Set(Array.from({ length: count }, () => chance.below(limit + 1)))]
      .filter((at) => at > 0 && at < stream.length)
      .sort((a, b) => a - b);
  switch (way) {
    case "none":
      return [];
    case "anywhere":
      return places(chance.between(1, 6), stream.length);
    case "near the beginning":
      return places(3, 12);
    case "everywhere":
      return stream.length > DRIPPED_BYTES_MAX
        ? []
        : Array.from({ length: stream.length - 1 }, (_, i) => i + 1);
  }
}

/** The chunks in which it is sent. */
export function chunksOf({ stream, cuts }: FuzzCase): Buffer[] {
  const ends = [...cuts, stream.length];
  return ends.map((end, i) => stream.subarray(i === 0 ? 0 : ends[i - 1]!, end));
}
