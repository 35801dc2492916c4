import type { X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeSystemError } from "../../../base/system-error.ts";
import { serialName } from "../../../kv/certs/certificate.ts";
import { isRoot } from "../../../kv/certs/chain.ts";
import { certificatesIn } from "../../../kv/certs/pem.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE } from "../../../kv/gen/kv.ts";
import { nameOf } from "../../../oncrpc/tls/certificate-host.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";

export interface CertRevokeOptions {
  readonly serial?: true;
  readonly undo?: true;
}

const ALL = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
const NO_KEY = new Uint8Array(0);
const FILES = ["client.crt", "server.crt", "tls.crt"];

/** Has all servers refuse one certificate, or accept it again. */
export async function certRevoke(
  context: CommandContext,
  which: string,
  options: CertRevokeOptions,
): Promise<void> {
  const certificates = options.serial ? [] : revocableIn(which);
  const given = options.serial ? [which] : certificates.map(({ serialNumber }) => serialNumber);
  const names = [...new Set(given.map(serialName))];
  if (!names.every((who) => /^cert:[0-9A-F]{1,64}$/.test(who)))
    throw new CommandFailure(
      ExitCode.USAGE,
      `"${which}" is not a serial number: use hex digits, as printed by openssl x509 -serial`,
    );
  const denials = names.map((who) => ({ who, denied: true, may: ALL, start: NO_KEY, end: NO_KEY }));
  const { access } = context.connect();
  if (options.undo && !(await access.list()).rights.some(({ who }) => names.includes(who)))
    throw new CommandFailure(
      ExitCode.NO,
      "that certificate is not revoked; kv_client access list shows the revoked certificates",
    );
  await access.change(options.undo ? { revoked: denials } : { granted: denials });
  const serials = names.map((who) => who.slice("cert:".length));
  const revoked = options.undo !== true;
  const state = revoked ? "revoked" : "accepted again";
  const text = await render(context.options.output === "json" ? "json" : "simple", {
    simple: () =>
      serials.map((one) => `OK the certificate with the serial number ${one} is ${state}\n`).join(""),
    json: () => ({ serials, revoked }),
    table: () => ({ titles: [], rows: [] }),
  });
  await context.io.stdout.write(text);
  for (const certificate of certificates) await context.note(describe(certificate));
}

/** Gives the serial number with its leading zeros, as OpenSSL and the audit log print it. */
function describe(certificate: X509Certificate): string {
  const owner = `serial number ${certificate.serialNumber} belongs to ${nameOf(certificate)}`;
  return certificate.ca ? `${owner}, a CA: the change applies to every certificate below it` : owner;
}

/**
 * Returns the certificates in a file that have issued none of the others: it may hold an old one and its renewal.
 * @param path  the file, or the directory with it
 */
function revocableIn(path: string): X509Certificate[] {
  const stateOf = (name: string) => statSync(name, { throwIfNoEntry: false });
  const file = stateOf(path)?.isDirectory()
    ? (FILES.map((name) => join(path, name)).find(stateOf) ?? path)
    : path;
  let content: Buffer;
  try {
    content = readFileSync(file);
  } catch (error) {
    throw new CommandFailure(
      ExitCode.USAGE,
      `${file} cannot be read: ${describeSystemError(error)}; give the certificate's file or directory, or its serial number with --serial`,
    );
  }
  const all = certificatesIn(content, file);
  const own = all.filter((one) => !isRoot(one) && !all.some((other) => other.checkIssued(one)));
  if (own.length > 0) return own;
  throw new CommandFailure(
    ExitCode.USAGE,
    `${file} is a root CA: remove it from ca.crt on the servers instead`,
  );
}
