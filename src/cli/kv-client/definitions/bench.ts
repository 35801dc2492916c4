import { KV_KEY_MAX, KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { integerParser } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { LoadOperation } from "../bench/load.ts";
import { LOAD_KEY_BYTES } from "../bench/load-keys.ts";
import type { Runner } from "../command-context.ts";

export function addBench(program: Command, run: Runner): void {
  program
    .command("bench")
    .summary("Measure throughput and latency.")
    .description(
      "Measure the throughput and latency of puts or gets. The benchmark uses numbered keys with the prefix bench/. bench put requires that they do not exist, and deletes them at its end. To measure gets, run bench put --keep first.",
    )
    .addArgument(
      new Argument("<operation>", "what to measure").choices(["put", "get"] satisfies LoadOperation[]),
    )
    .option("--clients <number>", "number of concurrent requests", integerParser(1, 100_000), 64)
    .option(
      "--connections <number>",
      "number of connections that the requests share (default: one per server)",
      integerParser(1, 1_000),
    )
    .option("--total <number>", "total number of requests", integerParser(1), 100_000)
    .option("--value-size <bytes>", "size of a value", integerParser(0, KV_VALUE_MAX), 256)
    .option("--key-size <bytes>", "size of a key", integerParser(LOAD_KEY_BYTES, KV_KEY_MAX), LOAD_KEY_BYTES)
    .option("--key-space <number>", "number of distinct keys", integerParser(1, 99_999_999), 10_000)
    .option("--target-leader", "send all requests to the leader instead of spreading them over the servers")
    .option("--keep", "with put, leave the keys in the store")
    .option("--overwrite", "with put, replace existing keys, and leave them in the store")
    .action(run(() => import("../commands/bench.ts"), "bench"));
}
