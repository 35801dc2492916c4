import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

export function addRelay(program: Command, run: Runner): void {
  program
    .command("relay")
    .summary("Run a local proxy for programs without TLS.")
    .description(
      "Forward requests from programs without TLS, such as rpcgen clients, to the servers. The relay authenticates with the certificate in --certs, so anyone who can connect to the relay has that user's permissions.",
    )
    .requiredOption("--listen <place>", "unix:FILE, where the file's mode controls access, or localhost:PORT")
    .action(run(() => import("../commands/relay.ts"), "relay"));
}
