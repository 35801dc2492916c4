import { Argument, type Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addCompletion(program: Command, run: Runner): void {
  const code = () => import("../commands/completion.ts");
  program
    .command("completion")
    .summary("Print a completion script for bash, zsh or fish.")
    .description(
      "Print a script that completes commands, options, keys and member IDs. Add the matching line to your shell's start-up file:\n  ~/.bashrc     source <(kv_client completion bash)\n  ~/.zshrc      source <(kv_client completion zsh)\n  config.fish   kv_client completion fish | source",
    )
    .addArgument(new Argument("<shell>").choices(["bash", "zsh", "fish"]))
    .action(run(code, "completion"));
  program.command("__complete <line> [replaced]", { hidden: true }).action(run(code, "complete"));
}
