import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addCompletion(program: Command, run: Runner): void {
  const code = () => import("../commands/completion.ts");
  program
    .command("completion")
    .summary("Print a script that lets your shell complete commands and keys.")
    .description(
      "Print a script that lets your shell complete commands, options, keys and members. Put this into ~/.bashrc: source <(kv_client completion bash); the same with zsh into ~/.zshrc; or this into fish's config.fish: kv_client completion fish | source",
    )
    .addArgument(new Argument("<shell>").choices(["bash", "zsh", "fish"]))
    .action(run(code, "completion"));
  program.command("__complete <line> [replaced]", { hidden: true }).action(run(code, "complete"));
}
