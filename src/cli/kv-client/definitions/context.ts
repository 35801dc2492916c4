import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addContext(program: Command, run: Runner): void {
  const code = () => import("../commands/context.ts");
  const context = program
    .command("context")
    .summary("Keep the options for each cluster under a name.")
    .description(
      "Keep --server, --certs and --output under a name, in ~/.config/sundial/config.json or the file that SUNDIAL_CONFIG names. The current context counts when neither --server nor SUNDIAL_SERVERS is given; --context names another one.",
    );
  context
    .command("set <context>")
    .description("Create or change a context, with the --server, --certs and --output that are given.")
    .action(run(code, "contextSet"));
  context
    .command("use <context>")
    .description("Make a context the current one.")
    .action(run(code, "contextUse"));
  context.command("remove <context>").description("Remove a context.").action(run(code, "contextRemove"));
  context
    .command("list")
    .description("Print all contexts; * marks the current one.")
    .action(run(code, "contextList"));
}
