/** Times decoding to JSON beside the generated codecs: `json.js ROOT SAMPLE_MS`. Prints messages a second, by rounds. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Schema } from "../../src/json/index.ts";
import { decodeXdr, encodeXdr } from "../../src/xdr/index.ts";
import { forEachMessage } from "./codec-messages.ts";

export interface JsonRates {
  readonly name: string;
  readonly json: number[];
  readonly generated: number[];
}

const FILES = ["idl/kv.x", "idl/raft.x", "idl/rpc.x", "bench/peers/xdrmem/messages.x"];
const ROUNDS = 3;
const BATCH = 50;

const [root = "", sampleMs] = process.argv.slice(2);
const schemas = FILES.map((file) => new Schema(readFileSync(join(root, file), "utf8")));
/** Keeps results alive, so that no compiler can find out that nobody wants them. */
const sink: { last: unknown } = { last: undefined };

function rateOf(run: () => unknown): number {
  const beganMs = performance.now();
  let count = 0;
  for (; performance.now() - beganMs < Number(sampleMs); count += BATCH)
    for (let i = 0; i < BATCH; i++) sink.last = run();
  return (count * 1000) / (performance.now() - beganMs);
}

const all: JsonRates[] = [];
const turns: (() => void)[] = [];
forEachMessage(({ name, type, codec, value }) => {
  const bytes = encodeXdr(codec, value);
  const asJson = schemas.find(({ typeNames }) => typeNames.includes(type))!.type(type);
  const rates: JsonRates = { name, json: [], generated: [] };
  all.push(rates);
  turns.push(() => {
    rates.json.push(rateOf(() => decodeXdr(asJson, bytes)));
    rates.generated.push(rateOf(() => decodeXdr(codec, bytes)));
  });
});
// The first round is the warm-up, with all messages.
for (let round = 0; round <= ROUNDS; round++) for (const turn of turns) turn();
for (const { json, generated } of all) for (const rates of [json, generated]) rates.shift();
console.log(JSON.stringify(all));
