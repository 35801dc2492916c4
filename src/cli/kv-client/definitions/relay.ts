import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addRelay(program: Command, run: Runner): void {
  program
    .command("relay")
    .summary("Let programs without TLS call the servers.")
    .description(
      "Let programs without TLS, such as those with stubs of rpcgen, call the servers by way of this one, with the certificate of --certs. Whoever can open the socket calls as its user.",
    )
    .requiredOption("--listen <place>", "unix:FILE, whose mode says who may use it, or localhost:PORT")
    .action(run(() => import("../commands/relay.ts"), "relay"));
}
