import { randomBytes, type X509Certificate } from "node:crypto";
import { constants, existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { IS_WINDOWS } from "../../../base/os/platform.ts";
import { describeSystemError } from "../../../base/system-error.ts";
import { isRoot, signersOf } from "../../../kv/platform/certs/chain.ts";
import {
  AUTHORITY_FILE,
  AUTHORITY_KEY_FILE,
  type CertificateRole,
  certificateFile,
  keyFile,
} from "../../../kv/platform/certs/directory.ts";
import { certificatesIn, privateKeyIn } from "../../../kv/platform/certs/pem.ts";
import { endMs, hasExpired, lastDay } from "../../../kv/platform/certs/validity.ts";
import { isUriName, problemOfUri } from "../../../kv/platform/uri-name.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { replaceFile } from "../../replace-file.ts";
import type { LeafSubject } from "../certs/kept-names.ts";
import { type MadeCertificate, makeCertificate, NAME_MAX } from "../certs/make-certificate.ts";
import { BROWSER_FILE, planRenewal, recordReplaced } from "../certs/renewal.ts";
import type { CommandContext } from "../command-context.ts";
import { escapeControls } from "../data-text.ts";
import { render } from "../output/output-format.ts";

export interface CertOptions {
  readonly days: number;
}

export interface CertIssueOptions extends CertOptions {
  readonly replaceNames?: boolean;
}

export interface CertClientOptions extends CertIssueOptions {
  readonly group?: readonly string[];
  readonly uri?: string;
  readonly p12?: boolean;
}

/** The default directory of the CA. It has a subdirectory for each certificate that the CA has issued. */
const DEFAULT_DIRECTORY = "certs";
/** Certificate directories hold private keys, so only their owner has access. */
const DIRECTORY_MODE = 0o700;
const PUBLIC_MODE = 0o644;
const DAY_MS = 86_400_000;

/** Creates a CA. Fails if the directory already has one, because its users would not trust the new CA. */
export async function certCa(context: CommandContext, { days }: CertOptions): Promise<void> {
  const directory = directoryOf(context);
  const keyPath = join(directory, AUTHORITY_KEY_FILE);
  if (statSync(keyPath, { throwIfNoEntry: false }) !== undefined)
    throw new CommandFailure(
      ExitCode.NO,
      `a CA already exists: ${keyPath}; replacing it would require reissuing all certificates`,
    );
  const trustedPath = join(directory, AUTHORITY_FILE);
  if (existsSync(trustedPath))
    throw new CommandFailure(
      ExitCode.NO,
      `${trustedPath} already exists, and certificates may depend on it; to create a separate CA, choose a new directory with --certs`,
    );
  // The name has a random part, because two CAs with the same name cause misleading TLS errors.
  const name = `Sundial authority ${randomBytes(4).toString("hex")}`;
  const made = await makeCertificate({ kind: "authority", name }, days);
  makeFolder(directory);
  await write(directory, AUTHORITY_KEY_FILE, made.key);
  await write(directory, AUTHORITY_FILE, made.certificate);
  const advice = `whoever has ${keyPath} can make a certificate for anybody: keep it to yourself`;
  await printCreated(context, directory, [AUTHORITY_FILE, AUTHORITY_KEY_FILE], made, advice);
}

export async function certServer(
  context: CommandContext,
  words: readonly string[],
  options: CertIssueOptions,
): Promise<void> {
  const hosts = words.map(hostOf);
  const name = hosts[0]!;
  await certify(context, name, "server", { kind: "server", hosts }, options, (directory) => {
    const where = name === "localhost" ? "" : `copy ${directory} to ${name}, and `;
    return `${where}start the server there with --certs=${directory}`;
  });
}

export async function certClient(
  context: CommandContext,
  name: string,
  options: CertClientOptions,
): Promise<void> {
  const { group: groups = [], uri } = options;
  if (isUriName(name))
    throw new CommandFailure(
      ExitCode.USAGE,
      `"${name}" is not a valid name: give a URI with --uri, as in kv_client cert client NAME --uri=${name}`,
    );
  const problem = uri === undefined ? undefined : problemOfUri(uri);
  if (problem !== undefined) throw new CommandFailure(ExitCode.USAGE, `--uri: "${uri}" ${problem}`);
  const user = nameOf(name);
  const subject: LeafSubject = { kind: "client", user, groups: groups.map(nameOf), uri };
  await certify(
    context,
    user,
    "client",
    subject,
    options,
    (directory) => `give ${directory} to ${uri ?? user}, to be used with kv_client --certs=${directory}`,
  );
}

/**
 * Issues a certificate, and writes it with its key and ca.crt to a directory for the server or client. If the directory
 * exists, its certificate is renewed.
 */
async function certify(
  context: CommandContext,
  name: string,
  role: CertificateRole,
  given: LeafSubject,
  { days, p12 = false, replaceNames = false }: CertClientOptions,
  adviceFor: (directory: string) => string,
): Promise<void> {
  const home = directoryOf(context);
  const authority = authorityIn(home);
  const directory = join(home, name);
  if (existsSync(join(directory, AUTHORITY_KEY_FILE)))
    throw new CommandFailure(
      ExitCode.NO,
      `${directory} holds a CA, whose ca.crt would be overwritten; move that directory, or choose another name`,
    );
  const { subject, previous, notes } = planRenewal(
    join(directory, certificateFile(role)),
    given,
    replaceNames,
  );
  const made = await makeCertificate(subject, days, authority);
  makeFolder(directory);
  const certificate = certificatesIn(made.certificate, directory)[0]!;
  const issuers = signersOf(certificate, [], certificatesIn(authority.certificate, home)) ?? [];
  const intermediates = issuers.filter((issuer) => !isRoot(issuer));
  const warnings = await recordReplaced(directory, previous);
  warnings.push(...shorteningWarnings(issuers, days));
  if (role === "client" && !p12 && existsSync(join(directory, BROWSER_FILE)))
    warnings.push(
      `${join(directory, BROWSER_FILE)} still holds an earlier certificate; add --p12 to renew it`,
    );
  await write(directory, AUTHORITY_FILE, authority.certificate);
  await write(directory, keyFile(role), made.key);
  await write(directory, certificateFile(role), [certificate, ...intermediates].join(""));
  const keyPath = join(directory, keyFile(role));
  // On Windows, the mode does not show who may read a file.
  if (!IS_WINDOWS && statSync(keyPath).mode & constants.S_IROTH)
    warnings.push(
      `${keyPath} keeps the previous key's mode, which lets all users read it; restrict it with chmod 600`,
    );
  for (const note of notes) await context.note(escapeControls(note));
  for (const warning of warnings) await context.note(`warning: ${escapeControls(warning)}`);
  const files = [AUTHORITY_FILE, certificateFile(role), keyFile(role)];
  if (!p12) return printCreated(context, directory, files, made, adviceFor(directory));
  const { pkcs12 } = await import("../certs/pkcs12.ts");
  const password = randomBytes(12).toString("hex");
  const bytes = await pkcs12(name, certificate, intermediates, made.key, password);
  await replaceFile(join(directory, BROWSER_FILE), (put) => put(bytes), "keep");
  const advice = `${adviceFor(directory)}\na browser imports ${BROWSER_FILE} with the password ${password}, and ${AUTHORITY_FILE} as an authority`;
  // The password is printed only here and is not stored, so a closed pipe must be an error.
  context.io.stdout.requireReader();
  await printCreated(context, directory, [...files, BROWSER_FILE], made, advice, password);
}

/** Warns if a CA above a new certificate expires before the requested number of days has passed. */
function shorteningWarnings(issuers: readonly X509Certificate[], days: number): string[] {
  const [first] = issuers.toSorted((a, b) => endMs(a) - endMs(b));
  if (first === undefined || endMs(first) >= Date.now() + days * DAY_MS) return [];
  return [
    `the CA expires on ${lastDay(first)}, so the certificate is valid only until then, instead of for ${days} days; before that date, follow "Replace the CA" in docs/operations/security.md`,
  ];
}

function directoryOf({ options }: CommandContext): string {
  return options.certs ?? DEFAULT_DIRECTORY;
}

function authorityIn(directory: string): MadeCertificate {
  const [certificate, key] = [AUTHORITY_FILE, AUTHORITY_KEY_FILE].map((name) => {
    const file = join(directory, name);
    try {
      return readFileSync(file);
    } catch (error) {
      const hasCa = [AUTHORITY_FILE, AUTHORITY_KEY_FILE].some((one) => existsSync(join(directory, one)));
      const advice = hasCa
        ? "set --certs to the CA's own directory, which has both ca.crt and ca.key"
        : "create a CA with kv_client cert ca, or set its directory with --certs";
      throw new CommandFailure(
        ExitCode.USAGE,
        `${file} cannot be read: ${describeSystemError(error)}; ${advice}`,
      );
    }
  }) as [Buffer, Buffer];
  const keyPath = join(directory, AUTHORITY_KEY_FILE);
  const privateKey = privateKeyIn(key, keyPath);
  const { asymmetricKeyType, asymmetricKeyDetails } = privateKey;
  if (asymmetricKeyType !== "ec" || asymmetricKeyDetails?.namedCurve !== "prime256v1")
    throw new CommandFailure(
      ExitCode.USAGE,
      `${keyPath} was not created by kv_client cert ca: issue certificates with the tool that created it; docs/reference/security.md lists the requirements`,
    );
  const all = certificatesIn(certificate, join(directory, AUTHORITY_FILE));
  const matching = all.filter((one) => one.checkPrivateKey(privateKey));
  const own = matching.find((one) => !hasExpired(one)) ?? matching[0];
  if (own === undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      `${keyPath} is not the private key of ${join(directory, AUTHORITY_FILE)}`,
    );
  if (hasExpired(own))
    throw new CommandFailure(
      ExitCode.USAGE,
      `the CA in ${directory} expired on ${lastDay(own)}; create a new one in another directory with kv_client cert ca --certs=DIR`,
    );
  const ownFirst = [own, ...all.filter((one) => one !== own)].join("");
  return { certificate: ownFirst, key: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
}

function makeFolder(path: string): void {
  try {
    mkdirSync(path, { recursive: true, mode: DIRECTORY_MODE });
  } catch (error) {
    throw new CommandFailure(
      ExitCode.OUTPUT_FAILED,
      `${path} could not be created: ${describeSystemError(error)}`,
    );
  }
}

/**
 * Writes a certificate or key. A renewed file keeps its owner and mode, so that the program that uses it can still read
 * it.
 */
function write(directory: string, name: string, text: string): Promise<void> {
  const mode = name.endsWith(".key") ? undefined : PUBLIC_MODE;
  const path = join(directory, name);
  return replaceFile(path, (put) => put(Buffer.from(text)), existsSync(path) ? "keep" : mode);
}

async function printCreated(
  { io, options }: CommandContext,
  directory: string,
  files: readonly string[],
  { certificate }: MadeCertificate,
  advice: string,
  password?: string,
): Promise<void> {
  const until = lastDay(certificatesIn(certificate, directory)[0]!);
  const made = `made ${files.join(", ")} in ${directory}, valid until ${until}`;
  const text = await render(
    password !== undefined && options.output === "table" ? "simple" : options.output,
    {
      simple: () => `${made}\n${advice}\n`,
      json: () => ({ directory, files, until, password }),
      table: () => ({
        titles: ["DIRECTORY", "FILES", "UNTIL"],
        rows: [[directory, files.join(", "), until]],
      }),
    },
  );
  await io.stdout.write(text);
}

/** Validates a server's host name or IP address, and returns it without brackets or a final dot. */
function hostOf(word: string): string {
  const host = /^\[(.*)\]$/.exec(word)?.[1] ?? word;
  if (isIP(host) > 0 || /^[\w-]+(\.[\w-]+)*\.?$/.test(host)) return host.replace(/\.$/, "");
  const why = /^[^:]+:\d+$/.test(host) ? "without its port" : "as in db1.example.com or 10.0.0.1";
  throw new CommandFailure(
    ExitCode.USAGE,
    `"${word}" is not a host: use the server's host name or IP address, ${why}`,
  );
}

/** Validates a user or group name. Its characters are restricted, because a user's name also names a directory. */
function nameOf(word: string): string {
  const isGood = word.length <= NAME_MAX && /^[\p{L}\p{N}][\p{L}\p{N} ._@+-]*$/u.test(word);
  if (isGood) return word;
  throw new CommandFailure(
    ExitCode.USAGE,
    `"${word}" is not a valid name: use up to ${NAME_MAX} letters, digits, spaces and . _ @ + -, starting with a letter or digit`,
  );
}
