import { integerParser, parseServer } from "../arguments/option-values.ts";
import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";
import { serializableOption } from "./shared-options.ts";

const SERVER_ID_MAX = 999_999_999;
const code = () => import("../commands/member.ts");

export function addMember(program: Command, run: Runner): void {
  const member = program.command("member").description("Show or change the members of the cluster.");
  member
    .command("list")
    .description("Show the members, the leader, and how far the log of each member reaches.")
    .addOption(serializableOption())
    .action(run(code, "memberList"));
  member
    .command("add")
    .description("Add a server, and print the command that starts it. It votes as soon as it has caught up.")
    .addArgument(
      new Argument("<host:port>", "the address at which the other servers will reach it").argParser(
        parseServer,
      ),
    )
    .option("--learner", "the server gets a copy of the data, but no vote")
    .action(run(code, "memberAdd"));
  member
    .command("promote")
    .description("Give a learner a vote as soon as it has caught up.")
    .addArgument(serverArgument("<id>"))
    .action(run(code, "memberPromote"));
  member
    .command("remove")
    .description("Remove a server for good. It stops by itself, and its id is never used again.")
    .addArgument(serverArgument("<id>"))
    .action(run(code, "memberRemove"));
  member
    .command("update")
    .description("Tell the other servers the new address of a server.")
    .addArgument(serverArgument("<id>"))
    .addArgument(new Argument("<host:port>", "the new address").argParser(parseServer))
    .action(run(code, "memberUpdate"));
}

export function addMoveLeader(program: Command, run: Runner): void {
  program
    .command("move-leader")
    .summary("Make another server the leader.")
    .description(
      "Make another server the leader: the one with this id, or whichever is ready first. If the setting preferred-leaders names other servers, leadership returns to one of them.",
    )
    .addArgument(serverArgument("[id]"))
    .action(run(code, "moveLeader"));
}

function serverArgument<Usage extends string>(name: Usage): Argument<Usage, number> {
  return new Argument(name, "id of the server").argParser(integerParser(1, SERVER_ID_MAX));
}
