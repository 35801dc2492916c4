import { gathered, integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

const AUTHORITY_DAYS = 3_650;
const DAYS = 365;
const DAYS_MAX = 36_500;
const code = () => import("../commands/cert.ts");

export function addCert(program: Command, run: Runner): void {
  const cert = program
    .command("cert")
    .summary("Make or show certificates.")
    .description("Make or show the certificates that identify servers and users.");
  const withDays = <Args extends unknown[]>(command: Command<Args>, days: number) =>
    command.option("--days <number>", "how long it is valid", integerParser(1, DAYS_MAX), days);
  withDays(cert.command("ca"), AUTHORITY_DAYS)
    .summary("Make the authority, which signs all others.")
    .description("Make the authority, which signs all others: ca.crt and ca.key in --certs (default: certs).")
    .action(run(code, "certCa"));
  withDays(cert.command("server <host...>"), DAYS)
    .summary("Make a directory of certificates for a server.")
    .description(
      "Make a directory of certificates for a server, with all names and addresses at which it is reached. Run it again to renew them.",
    )
    .action(run(code, "certServer"));
  withDays(cert.command("client <name>"), DAYS)
    .summary("Make a directory of certificates for a user.")
    .description(
      "Make a directory of certificates for a user, which identify the user to servers. Run it again to renew them.",
    )
    .option("--group <name>", "a group of the user; may be repeated", gathered)
    .option("--p12", "also make client.p12, for a browser, and print its password")
    .action(run(code, "certClient"));
  cert
    .command("revoke <certificate>")
    .summary("Have all servers refuse one certificate.")
    .description(
      "Have all servers refuse one certificate, and close its connections. Name its file or directory. It takes an administrator, and kv_client access list shows what is revoked.",
    )
    .option("--serial", "the certificate is named by its serial number in hex, as the audit has it")
    .option("--undo", "accept it again")
    .action(run(() => import("../commands/cert-revoke.ts"), "certRevoke"));
  cert
    .command("show")
    .summary("Print all certificates, and what is wrong.")
    .description("Print all certificates, with their expiry dates and any problems.")
    .action(run(() => import("../commands/cert-show.ts"), "certShow"));
}
