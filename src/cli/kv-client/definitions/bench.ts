import { KV_KEY_MAX, KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { integerParser } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { LoadOperation } from "../bench/load.ts";
import { LOAD_KEY_BYTES } from "../bench/load-keys.ts";
import type { Runner } from "../command-context.ts";

export function addBench(program: Command, run: Runner): void {
  program
    .command("bench")
    .summary("Measure puts or gets per second.")
    .description(
      "Measure how many puts or gets the cluster does in a second, with keys that begin with bench/.",
    )
    .addArgument(
      new Argument("<operation>", "what to measure").choices(["put", "get"] satisfies LoadOperation[]),
    )
    .option("--clients <number>", "calls at a time", integerParser(1, 100_000), 64)
    .option(
      "--connections <number>",
      "connections that the calls share (default: one to each server)",
      integerParser(1, 1_000),
    )
    .option("--total <number>", "how many calls to make", integerParser(1), 100_000)
    .option("--value-size <bytes>", "size of a value", integerParser(0, KV_VALUE_MAX), 256)
    .option("--key-size <bytes>", "size of a key", integerParser(LOAD_KEY_BYTES, KV_KEY_MAX), LOAD_KEY_BYTES)
    .option("--key-space <number>", "how many different keys", integerParser(1, 99_999_999), 10_000)
    .option("--target-leader", "connect only to the leader, not to all servers in turn")
    .action(run(() => import("../commands/bench.ts"), "bench"));
}
