import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isInstalled } from "./program.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** The Debian packages that certificates need and this machine lacks. */
export const CERTIFICATE_TOOLS_MISSING: readonly string[] = isInstalled("openssl", ["version"])
  ? []
  : ["openssl"];

/** A certificate and its key, in PEM form, and the files that they are in. */
export interface Certified {
  readonly cert: string;
  readonly key: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export interface Wish {
  /** Empty: so is the subject. Default: `test`. */
  readonly commonName?: string;
  /** For example `DNS:localhost,IP:127.0.0.1`. Default: none. */
  readonly altNames?: string;
  /** For example `serverAuth`. Default: for anything. */
  readonly keyUsages?: string;
  /** Or from when to when, in ms since 1970. Default: valid now. */
  readonly valid?: "now" | "formerly" | "later" | readonly [number, number];
  /** Further ones, as `openssl req -addext` takes them. */
  readonly extensions?: readonly string[];
  /** As `openssl req -newkey` takes it, such as `rsa:512`. Default: an elliptic curve. */
  readonly keyKind?: string;
  /** It may sign others. */
  readonly isAuthority?: boolean;
}

const KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
const CONFIG = `
[ca]
default_ca = ca_default
[ca_default]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
policy = anything
copy_extensions = copy
unique_subject = no
[anything]
commonName = optional
`;

/** From when to when, as `openssl ca` wants it: YYYYMMDDHHMMSSZ. */
const VALIDITY = {
  now: ["20200101000000Z", "20990101000000Z"],
  formerly: ["20200101000000Z", "20210101000000Z"],
  later: ["20980101000000Z", "20990101000000Z"],
} as const;

/** The file names are getters, so that the object can be passed or spread as the TLS options `cert` and `key`. */
class Issued implements Certified {
  readonly cert: string;
  readonly key: string;
  readonly #certFile: string;
  readonly #keyFile: string;

  constructor(certFile: string, keyFile: string) {
    this.cert = readFileSync(certFile, "utf8");
    this.key = readFileSync(keyFile, "utf8");
    this.#certFile = certFile;
    this.#keyFile = keyFile;
  }

  get certFile(): string {
    return this.#certFile;
  }

  get keyFile(): string {
    return this.#keyFile;
  }
}

/** An authority that signs what it is asked to; each has a key of its own. Made by the `openssl` program. */
export class Authority implements Certified {
  readonly cert: string;
  readonly key: string;
  readonly certFile: string;
  readonly keyFile: string;
  private readonly directory = scratchDirectory();
  private count = 0;

  /**
   * @param altNames  for an authority that is a server as well
   * @param certified  that some other authority has signed it. Default: it has signed itself
   */
  constructor(name: string = "Authority", altNames?: string, certified?: Certified) {
    this.certFile = join(this.directory, "ca.pem");
    this.keyFile = join(this.directory, "ca.key");
    writeFileSync(join(this.directory, "config"), CONFIG);
    writeFileSync(join(this.directory, "index"), "");
    if (certified === undefined) {
      const self = ["req", "-x509", ...KEY, "-keyout", "ca.key", "-out", "ca.pem", "-days", "3650"];
      this.openssl(...self, "-subj", `/CN=${name}`, ...altNamesOf(altNames));
    } else {
      writeFileSync(this.certFile, certified.cert);
      writeFileSync(this.keyFile, certified.key);
    }
    this.cert = readFileSync(this.certFile, "utf8");
    this.key = readFileSync(this.keyFile, "utf8");
  }

  /** Makes an authority whose certificate this one signs. */
  delegate(name: string, wish: Wish = {}): Authority {
    return new Authority(name, undefined, this.issue({ commonName: name, isAuthority: true, ...wish }));
  }

  issue({
    commonName = "test",
    altNames,
    keyUsages,
    valid = "now",
    isAuthority,
    keyKind,
    extensions: further = [],
  }: Wish = {}): Certified {
    this.count += 1;
    const file = (ending: string): string => join(this.directory, `${this.count}.${ending}`);
    const extensions = [
      ...altNamesOf(altNames),
      ...further.flatMap((extension) => ["-addext", extension]),
      ...(isAuthority === true ? ["-addext", "basicConstraints=critical,CA:TRUE"] : []),
      ...(keyUsages === undefined ? [] : ["-addext", `extendedKeyUsage=${keyUsages}`]),
    ];
    const subject = commonName === "" ? "/" : `/CN=${commonName}`;
    const request = ["-keyout", file("key"), "-out", file("csr"), "-subj", subject];
    const key = keyKind === undefined ? KEY : ["-newkey", keyKind, "-nodes"];
    this.openssl("req", "-new", ...key, ...request, ...extensions);
    const [from, to] =
      typeof valid === "string"
        ? VALIDITY[valid]
        : (valid.map((ms) => new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, "")) as [string, string]);
    const sign = ["-cert", "ca.pem", "-keyfile", "ca.key", "-in", file("csr"), "-out", file("pem")];
    const times = ["-startdate", from, "-enddate", to];
    this.openssl("ca", "-batch", "-config", "config", "-notext", ...sign, ...times);
    return new Issued(file("pem"), file("key"));
  }

  /** Revokes certificates, and returns the list of all that this authority has revoked so far. */
  revocationList(revoked: readonly Certified[] = [], valid: keyof typeof VALIDITY = "now"): string {
    const ca = ["ca", "-config", "config", "-cert", "ca.pem", "-keyfile", "ca.key"];
    for (const { certFile } of revoked) this.openssl(...ca, "-revoke", certFile);
    const [from, to] = VALIDITY[valid];
    this.openssl(...ca, "-gencrl", "-crl_lastupdate", from, "-crl_nextupdate", to, "-out", "crl.pem");
    return readFileSync(join(this.directory, "crl.pem"), "utf8");
  }

  private openssl(...args: readonly string[]): void {
    execFileSync("openssl", args, { cwd: this.directory, stdio: "pipe" });
  }
}

/** Puts certificates where `--certs` looks for them. Returns the directory. Default: a new one. */
export function certificateFolder(
  role: "server" | "client",
  { cert, key }: Pick<Certified, "cert" | "key">,
  ca: string,
  path: string = scratchDirectory(),
): string {
  writeFileSync(join(path, "ca.crt"), ca);
  writeFileSync(join(path, `${role}.crt`), cert);
  writeFileSync(join(path, `${role}.key`), key);
  return path;
}

function altNamesOf(altNames: string | undefined): string[] {
  return altNames === undefined ? [] : ["-addext", `subjectAltName=${altNames}`];
}
