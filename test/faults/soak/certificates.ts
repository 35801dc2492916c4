import { X509Certificate } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeCertificate, type Subject } from "../../../src/cli/kv-client/certs/make-certificate.ts";
import { KV_CLIENT } from "../../support/child-programs.ts";
import { succeed } from "../../support/languages.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const DAY_MS = 86_400_000;
const HOST = "localhost";
/** `RealServer` connects to the IP address. */
const HOSTS = [HOST, "127.0.0.1"];
const USER = "soak";

/** The certificates of a soak test. The first certificates expire during the run. */
export class Certificates {
  /** The directory that the servers use. */
  readonly server: string = scratchDirectory();
  /** The directory that the clients use. */
  readonly client: string = scratchDirectory();
  /** A copy of the clients' first directory, which is never renewed. */
  readonly firstClient: string = scratchDirectory();
  /** The directory of the CA, in which `kv_client cert` writes. */
  private readonly home = scratchDirectory();

  static async create(lifetimeMs: number): Promise<Certificates> {
    const certificates = new Certificates();
    await certificates.cert("ca");
    await certificates.issueShortLived(HOST, { kind: "server", hosts: HOSTS }, lifetimeMs);
    await certificates.issueShortLived(USER, { kind: "client", user: USER, groups: [] }, lifetimeMs);
    certificates.distribute();
    cpSync(certificates.client, certificates.firstClient, { recursive: true });
    // The first step of "Renew a certificate" in docs/operations/security.md. `distribute` is the second.
    await certificates.cert("server", ...HOSTS);
    await certificates.cert("client", USER);
    return certificates;
  }

  /** When the first certificates expire, in milliseconds since 1970. */
  get firstExpiryMs(): number {
    return Date.parse(new X509Certificate(readFileSync(join(this.firstClient, "client.crt"))).validTo);
  }

  /** Copies the latest certificates over the files that the servers and clients use. */
  distribute(): void {
    cpSync(join(this.home, HOST), this.server, { recursive: true });
    cpSync(join(this.home, USER), this.client, { recursive: true });
  }

  /** `kv_client cert --days` takes only whole days, so this calls the function behind that command. */
  private async issueShortLived(name: string, subject: Subject, lifetimeMs: number): Promise<void> {
    const authority = {
      certificate: readFileSync(join(this.home, "ca.crt"), "utf8"),
      key: readFileSync(join(this.home, "ca.key"), "utf8"),
    };
    const { certificate, key } = await makeCertificate(subject, lifetimeMs / DAY_MS, authority);
    mkdirSync(join(this.home, name));
    writeFileSync(join(this.home, name, "ca.crt"), authority.certificate);
    writeFileSync(join(this.home, name, `${subject.kind}.crt`), certificate);
    writeFileSync(join(this.home, name, `${subject.kind}.key`), key);
  }

  private cert(...args: readonly string[]): Promise<string> {
    return succeed([process.execPath, KV_CLIENT, `--certs=${this.home}`, "cert", ...args]);
  }
}
