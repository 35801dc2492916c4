import { collectValues, integerParser } from "../arguments/option-values.ts";
import type { Command } from "../arguments/typed-commander.ts";
import type { Runner } from "../command-context.ts";

const AUTHORITY_DAYS = 3_650;
const DAYS = 365;
const DAYS_MAX = 36_500;
const code = () => import("../commands/cert.ts");

export function addCert(program: Command, run: Runner): void {
  const cert = program
    .command("cert")
    .summary("Create, list or revoke certificates.")
    .description("Create, list or revoke the TLS certificates that identify servers and users.");
  const withDays = <Args extends unknown[]>(command: Command<Args>, days: number) =>
    command.option(
      "--days <number>",
      "number of days until the certificate expires",
      integerParser(1, DAYS_MAX),
      days,
    );
  withDays(cert.command("ca"), AUTHORITY_DAYS)
    .summary("Create a certificate authority (CA).")
    .description(
      "Create the certificate authority (CA) that signs server and client certificates. Writes ca.crt and ca.key to the --certs directory (default: certs).",
    )
    .action(run(code, "certCa"));
  withDays(cert.command("server <host...>"), DAYS)
    .summary("Create or renew a server certificate.")
    .description(
      "Create a directory with a server's certificate, its key and ca.crt. List every host name and IP address that is used to reach the server. Run the command again to renew the certificate, which keeps its hosts.",
    )
    .option("--replace-names", "at a renewal, keep only the hosts on the command line")
    .action(run(code, "certServer"));
  withDays(cert.command("client <name>"), DAYS)
    .summary("Create or renew a client certificate.")
    .description(
      "Create a directory with a user's certificate, its key and ca.crt. Servers take the user's name and groups from this certificate. Run the command again to renew it, which keeps its groups and URI.",
    )
    .option("--group <name>", "add the user to this group; may be repeated", collectValues)
    .option("--uri <uri>", "add this URI, such as a SPIFFE ID, which is the user after access uri-users on")
    .option("--replace-names", "at a renewal, keep only the groups and the URI on the command line")
    .option("--p12", "also create client.p12 for a browser, and print its password")
    .action(run(code, "certClient"));
  cert
    .command("revoke <certificate>")
    .summary("Revoke a certificate on all servers.")
    .description(
      "Revoke a certificate on all servers, and close its connections. CERTIFICATE is its file or directory. Revoking an intermediate CA revokes every certificate below it. Requires the admin permission. kv_client access list shows the revoked certificates.",
    )
    .option("--serial", "CERTIFICATE is a serial number in hex, as in the audit log")
    .option("--undo", "cancel the revocation")
    .action(run(() => import("../commands/cert-revoke.ts"), "certRevoke"));
  cert
    .command("show")
    .summary("List certificates and their problems.")
    .description("Print all certificates, with their expiry dates and any problems.")
    .action(run(() => import("../commands/cert-show.ts"), "certShow"));
}
