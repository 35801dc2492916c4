/** Measures the detection of lost servers. See "lost-server" in bench/README.md. */
import { Command, Option } from "commander";
import { integerParser } from "../../src/cli/command-line.ts";
import { enterNetworkNamespaces } from "../../test/support/network/linked-cluster.ts";
import { measureFalseElections } from "./false-elections.ts";
import { measureOutages } from "./outages.ts";

const count = integerParser(1, 100_000);
const program = new Command("npm run bench -- lost-server");
program
  .command("outages")
  .description("the time without writes after a server is frozen or disconnected")
  .option("--rounds <count>", "faults for each row", count, 20)
  .addOption(new Option("--only <store>", "measure only this store").choices(["sundial", "etcd"]))
  .action(measureOutages);
program
  .command("false-elections")
  .description("elections under packet loss, pauses and CPU throttling")
  .option("--seconds <count>", "the duration", count, 600)
  .action(measureFalseElections);

const lack = enterNetworkNamespaces();
if (lack !== undefined) program.error(lack);
process.on("SIGINT", () => process.exit(130));
await program.parseAsync();
process.exit();
