import { KV_WAIT_MAX_MS } from "../../../kv/gen/kv.ts";
import { durationParser, parseLease } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ifRevisionOption, parseTtl } from "./shared-options.ts";

const DEFAULT_WAIT_MS = 500;

export function addPut(program: Command, run: Runner): void {
  program
    .command("put")
    .alias("set")
    .description("Set a key to a value.")
    .argument("<key>")
    .argument("<value>", "- reads it from standard input")
    .argument("[command...]", "after --, with --ttl: the key stays for as long as this runs")
    .usage("[options] <key> <value> [-- <command...>]")
    .addOption(ifRevisionOption().conflicts("ifAbsent"))
    .option("--if-absent", "write only if the key does not exist")
    .addOption(
      new Option(
        "--wait <time>",
        "how long to wait for all servers to have the write, before printing how many do",
      )
        .argParser(durationParser(0, KV_WAIT_MAX_MS))
        .default(DEFAULT_WAIT_MS, "500ms"),
    )
    .option("--no-wait", "do not ask how many servers have the write")
    .addOption(
      new Option("--lease <id>", "the key goes away with this lease, see kv_client lease")
        .argParser(parseLease)
        .conflicts("ttl"),
    )
    .option("--ttl <time>", "the key goes away after this time", parseTtl)
    .addOption(
      new Option("--keep-ttl", "the key expires as it did before; without this, it stays").conflicts([
        "ttl",
        "lease",
      ]),
    )
    .action(run(() => import("../commands/put.ts"), "put"));
}
