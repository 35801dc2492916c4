import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addContext(program: Command, run: Runner): void {
  const code = () => import("../commands/context.ts");
  const context = program
    .command("context")
    .summary("Save each cluster's options under a name.")
    .description(
      "A context saves --server, --certs and --output under a name. Select one with --context or SUNDIAL_CONTEXT. The current context applies if you name neither a context nor a server. Contexts are stored in ~/.config/sundial/config.json, or in the file that SUNDIAL_CONFIG names.",
    );
  context
    .command("set <context>")
    .description("Save the given --server, --certs and --output in a context.")
    .action(run(code, "contextSet"));
  context.command("use <context>").description("Set the current context.").action(run(code, "contextUse"));
  context.command("remove <context>").description("Remove a context.").action(run(code, "contextRemove"));
  context
    .command("list")
    .description("List the contexts. The current context is marked with *.")
    .action(run(code, "contextList"));
}
