/**
 * This folder declares each command's arguments, options and help, and names its handler in `../commands/`. Start
 * reading at `addPut` below, which is a typical definition.
 */
import { KV_WAIT_MAX_MS } from "../../../kv/gen/kv.ts";
import { DEFAULT_REPLICAS_WAIT_MS } from "../../policy.ts";
import { durationParser, parseLease, parseTtl } from "../arguments/option-values.ts";
import { type Command, Option } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { ifRevisionOption, typeOption } from "./shared-options.ts";

const CHECK_INTERVAL_MAX_MS = 3_600_000;

export function addPut(program: Command, run: Runner): void {
  program
    .command("put")
    .alias("set")
    .description("Set a key to a value.")
    .argument("<key>")
    .argument("<value>", "- reads it from standard input")
    .argument("[command...]", "a command to run; the key exists for as long as it runs (requires --ttl)")
    .usage("[options] <key> <value> [-- <command...>]")
    .addOption(typeOption().conflicts("ttl"))
    .addOption(ifRevisionOption().conflicts("ifAbsent"))
    .option("--if-absent", "write only if the key does not exist")
    .addOption(
      new Option("--if-exists", "write only if the key exists").conflicts(["ifAbsent", "ifRevision"]),
    )
    .addOption(
      new Option(
        "--wait <time>",
        "how long to wait for the write to reach all servers before printing the replica count",
      )
        .argParser(durationParser(0, KV_WAIT_MAX_MS))
        .default(DEFAULT_REPLICAS_WAIT_MS, "500ms"),
    )
    .option("--no-wait", "do not count the replicas; a quorum still has the write")
    .addOption(
      new Option("--lease <id>", "attach the key to this lease (see kv_client lease)")
        .argParser(parseLease)
        .conflicts("ttl"),
    )
    .option("--ttl <time>", "make the key expire after this time", parseTtl)
    .addOption(
      new Option(
        "--keep-ttl",
        "keep the key's expiry, which a plain put removes; fails if the key is missing or has expired",
      ).conflicts(["ttl", "lease", "ifAbsent"]),
    )
    .addOption(
      new Option(
        "--check <command>",
        "with a command after --, keep the key only while this shell command succeeds; it fails if it takes longer than --ttl",
      ).conflicts(["ifExists", "ifRevision"]),
    )
    .option(
      "--check-interval <time>",
      "the pause between two checks (default: 1s)",
      durationParser(1, CHECK_INTERVAL_MAX_MS),
    )
    .action(run(() => import("../commands/put.ts"), "put"));
}
