import type { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describeSystemError } from "../../../base/system-error.ts";
import { holderOf, hostsOf, isOfServer } from "../../../kv/certs/certificate.ts";
import {
  AUTHORITY_FILE,
  CertificateDirectory,
  certificatesIn,
  daysLeft,
  hasExpired,
  lastDay,
  SOON_DAYS,
} from "../../../kv/certs/directory.ts";
import { CertificateError } from "../../../kv/certs/errors.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output-format.ts";

interface Shown {
  readonly file: string;
  readonly kind: "authority" | "server" | "client" | "unreadable";
  /** Hosts of a server, the user of a client. */
  readonly names: readonly string[];
  readonly groups: readonly string[];
  /** The day it ends; empty when it cannot be read. */
  readonly until: string;
  /** What is wrong with it, or soon will be. */
  readonly notes: readonly string[];
}

/** Shows the certificates of a directory, and of those in it. */
export async function certShow({ io, options }: CommandContext): Promise<void> {
  const directory = options.certs ?? "certs";
  const shown = [directory, ...foldersIn(directory)].flatMap(certificatesOf);
  if (shown.length === 0)
    throw new CommandFailure(
      ExitCode.NO,
      `there are no certificates in ${directory}: start with kv_client cert ca, and --certs says where they are`,
    );
  const text = await render(options.output === "json" ? "json" : "table", {
    simple: () => "",
    json: () => shown,
    table: () => ({
      titles: ["FILE", "KIND", "FOR", "GROUPS", "UNTIL", "NOTE"],
      rows: shown.map(({ file, kind, names, groups, until, notes }) => [
        ...[file, kind, names.join(", "), groups.join(", "), until, notes.join("; ")],
      ]),
    }),
  });
  await io.stdout.write(text);
}

function foldersIn(directory: string): string[] {
  try {
    const entries = readdirSync(directory).sort();
    return entries
      .map((name) => join(directory, name))
      .filter((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory() === true);
  } catch (error) {
    throw new CommandFailure(
      ExitCode.USAGE,
      `${directory} cannot be read: ${describeSystemError(error)}; --certs says where certificates are`,
    );
  }
}

function certificatesOf(directory: string): Shown[] {
  const names = readdirSync(directory).filter((name) => name.endsWith(".crt"));
  return names.sort().flatMap((name) => certificatesOfFile(directory, name));
}

function certificatesOfFile(directory: string, name: string): Shown[] {
  const file = join(directory, name);
  try {
    const certificates = certificatesIn(readFileSync(file, "utf8"), file);
    const problems = problemsOf(directory, name);
    if (name === AUTHORITY_FILE) return certificates.map((one) => described(file, one, problems));
    return [described(file, certificates[0]!, problems)];
  } catch (error) {
    const note = error instanceof CertificateError ? error.message : describeSystemError(error);
    return [{ file, kind: "unreadable", names: [], groups: [], until: "", notes: [note] }];
  }
}

function described(file: string, certificate: X509Certificate, problems: readonly string[]): Shown {
  const { user = "", groups = [] } = holderOf(certificate) ?? {};
  const days = daysLeft(certificate);
  const endsSoon = days <= SOON_DAYS && !hasExpired(certificate);
  const kind = certificate.ca ? "authority" : isOfServer(certificate) ? "server" : "client";
  return {
    file,
    kind,
    names: kind === "server" ? hostsOf(certificate) : [user],
    groups,
    until: lastDay(certificate),
    notes: [...(endsSoon ? [`ends in ${days} days`] : []), ...problems],
  };
}

/** Why a server or client would refuse the certificate, and who else could use its key. */
function problemsOf(directory: string, name: string): string[] {
  const key = join(directory, name.replace(/\.crt$/, ".key"));
  const mode = statSync(key, { throwIfNoEntry: false })?.mode ?? 0;
  const open = (mode & 0o077) === 0 ? [] : [`others can read ${key}: chmod 600 it`];
  if (name !== "server.crt" && name !== "client.crt") return open;
  try {
    new CertificateDirectory(directory, name === "server.crt" ? "server" : "client").read();
    return open;
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    return [error.message, ...open];
  }
}
