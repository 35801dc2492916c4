import type { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { IS_WINDOWS } from "../../../base/os/platform.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { holderOf, hostsOf, isOfClient, isOfServer } from "../../../kv/platform/certs/certificate.ts";
import { AUTHORITY_FILE, CertificateDirectory } from "../../../kv/platform/certs/directory.ts";
import { CertificateError } from "../../../kv/platform/certs/errors.ts";
import { BY_COMMON_NAME, BY_URI, identityOf } from "../../../kv/platform/certs/identity.ts";
import { certificatesIn } from "../../../kv/platform/certs/pem.ts";
import { refusalInTrial } from "../../../kv/platform/certs/trial.ts";
import { daysLeft, endMs, endsSoon, hasExpired, lastDay } from "../../../kv/platform/certs/validity.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { escapeControls } from "../data-text.ts";
import { render } from "../output/output-format.ts";

interface CertificateRow {
  readonly file: string;
  readonly kind: "authority" | "server" | "client" | "unreadable";
  /** The hosts of a server certificate, or else the name of the user or CA. */
  readonly names: readonly string[];
  readonly groups: readonly string[];
  /** The expiry date, or an empty string if the certificate cannot be read. */
  readonly until: string;
  /** The certificate's problems, including an approaching expiry, and the conditions for its user. */
  readonly notes: readonly string[];
}

type Owner = Pick<CertificateRow, "names" | "groups" | "notes">;

/** Lists the certificates in the `--certs` directory and its direct subdirectories. */
export async function certShow({ io, options }: CommandContext): Promise<void> {
  const directory = options.certs ?? "certs";
  const shown = (await Promise.all([directory, ...foldersIn(directory)].flatMap(certificatesOf))).flat();
  if (shown.length === 0)
    throw new CommandFailure(
      ExitCode.NO,
      `there are no certificates in ${directory}: create a CA with kv_client cert ca, or choose another directory with --certs`,
    );
  const text = await render(options.output, {
    json: () => shown,
    table: () => ({
      titles: ["FILE", "KIND", "FOR", "GROUPS", "UNTIL", "NOTE"],
      rows: shown.map(({ file, kind, names, groups, until, notes }) =>
        [file, kind, names.join(", "), groups.join(", "), until, notes.join("; ")].map(escapeControls),
      ),
    }),
  });
  await io.stdout.write(text);
}

function foldersIn(directory: string): string[] {
  try {
    const entries = readdirSync(directory).sort();
    // Skip directories such as "..data", in which a mounted Kubernetes Secret has the same files again.
    return entries
      .filter((name) => !name.startsWith(".."))
      .map((name) => join(directory, name))
      .filter((path) => statSync(path, { throwIfNoEntry: false })?.isDirectory() === true);
  } catch (error) {
    throw new CommandFailure(
      ExitCode.USAGE,
      `${directory} cannot be read: ${describeSystemError(error)}; set the certificate directory with --certs`,
    );
  }
}

function certificatesOf(directory: string): Promise<CertificateRow[]>[] {
  const names = readdirSync(directory).filter((name) => name.endsWith(".crt"));
  return names.sort().map((name) => certificatesOfFile(directory, name));
}

async function certificatesOfFile(directory: string, name: string): Promise<CertificateRow[]> {
  const file = join(directory, name);
  try {
    const certificates = certificatesIn(readFileSync(file), file);
    const first = certificates.find(({ ca }) => !ca) ?? certificates[0]!;
    const renewals = certificates.filter((one) => one === first || one.publicKey.equals(first.publicKey));
    const own = renewals.sort((a, b) => endMs(b) - endMs(a))[0]!;
    const problems = await problemsOf(directory, name, own);
    if (name === AUTHORITY_FILE) return certificates.map((one) => described(file, one, problems));
    return [described(file, own, problems)];
  } catch (error) {
    const note = error instanceof CertificateError ? error.message : describeSystemError(error);
    return [{ file, kind: "unreadable", names: [], groups: [], until: "", notes: [note] }];
  }
}

function described(file: string, certificate: X509Certificate, problems: readonly string[]): CertificateRow {
  const isEnding = endsSoon(certificate) && !hasExpired(certificate);
  const kind = kindOf(basename(file), certificate);
  const { names, groups, notes } = ownerOf(kind, basename(file), certificate);
  return {
    file,
    kind,
    names,
    groups,
    until: lastDay(certificate),
    notes: [...(isEnding ? [`ends in ${daysLeft(certificate)} days`] : []), ...problems, ...notes],
  };
}

/** Many CAs issue every certificate for both servers and clients. Its file name or its hosts then decide. */
function kindOf(name: string, certificate: X509Certificate): CertificateRow["kind"] {
  if (certificate.ca) return "authority";
  if (!isOfServer(certificate)) return "client";
  if (!isOfClient(certificate) || name === "server.crt") return "server";
  return name === "client.crt" || hostsOf(certificate).length === 0 ? "client" : "server";
}

function ownerOf(kind: CertificateRow["kind"], name: string, certificate: X509Certificate): Owner {
  if (kind === "client") return userOf(certificate);
  const { user = "", groups = [] } = holderOf(certificate) ?? {};
  if (kind === "authority") return { names: [user], groups, notes: [] };
  const hosts = hostsOf(certificate);
  // A file such as tls.crt can serve a client too, whose user must not be missing from the list.
  const client = name !== "server.crt" && isOfClient(certificate) ? userOf(certificate) : undefined;
  const users = client?.names.filter((one) => !hosts.includes(one)) ?? [];
  const notes = users.length === 0 ? [] : [`as a client, the user is ${users[0]}`, ...client!.notes];
  return { names: hosts, groups, notes };
}

/** Describes a client's user. The command calls no server, so it covers both states of `access uri-users`. */
function userOf(certificate: X509Certificate): Owner {
  const byName = identityOf(certificate, BY_COMMON_NAME);
  const byUri = identityOf(certificate, BY_URI);
  if (byName.user !== undefined) {
    const change =
      byUri.user === undefined ? `there is no user: ${byUri.reason}` : `the user is ${byUri.user}`;
    const notes = byUri.user === byName.user ? [] : [`with access uri-users on, ${change}`];
    return { names: [byName.user], groups: byName.groups, notes };
  }
  if (byUri.user === undefined) return { names: [], groups: [], notes: [`no user: ${byUri.reason}`] };
  return { names: [byUri.user], groups: byUri.groups, notes: ["this user needs access uri-users on"] };
}

/** Returns the reason why a TLS peer would reject the certificate, and a warning if others can read its key. */
async function problemsOf(directory: string, name: string, own: X509Certificate): Promise<string[]> {
  const key = join(directory, name.replace(/\.crt$/, ".key"));
  const mode = statSync(key, { throwIfNoEntry: false })?.mode ?? 0;
  // On Windows, the mode does not show who may read a file.
  const open = IS_WINDOWS || (mode & 0o077) === 0 ? [] : [`others can read ${key}: chmod 600 it`];
  if (!["server.crt", "client.crt", "tls.crt"].includes(name)) return open;
  try {
    const isServer = name === "server.crt" || (name === "tls.crt" && isOfServer(own) && isOfClient(own));
    const opened = new CertificateDirectory(directory, isServer ? "server" : "client");
    const refusal = await refusalInTrial(opened, opened.read());
    return refusal === undefined ? open : [refusal, ...open];
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    return [error.message, ...open];
  }
}
