import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { CertificateError } from "./errors.ts";

/**
 * Parses certificates and keys leniently. It accepts DER, and PEM that has any line endings, is indented, is on one
 * line, is concatenated or is in UTF-16. OpenSSL rejects most of these forms, or silently ignores a part.
 */

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----(.*?)(?=-----|$)(-----END \1-----)?/gs;
const DER_SEQUENCE = 0x30;

/** Parses all certificates in a file's content. Throws CertificateError if there are none, or one is damaged. */
export function certificatesIn(content: string | Buffer, file: string): X509Certificate[] {
  const blocks = isDer(content) ? [content] : blocksIn(content, /CERTIFICATE$/, file);
  if (blocks.length === 0) throw new CertificateError(`${file} has no certificate in PEM form`);
  return blocks.map((block, at) => {
    try {
      return new X509Certificate(block);
    } catch {
      const what = isDer(content)
        ? "it is not a certificate; if it is a .p12 file, unpack it with openssl pkcs12"
        : `certificate ${at + 1} is damaged`;
      throw new CertificateError(`${file} cannot be read: ${what}`);
    }
  });
}

export function privateKeyIn(content: string | Buffer, file: string): KeyObject {
  if (textOf(content).includes("ENCRYPTED"))
    throw new CertificateError(`${file} has a passphrase; remove it with openssl pkey`);
  const forms = isDer(content)
    ? (["pkcs8", "sec1", "pkcs1"] as const).map((type) => ({ key: content, format: "der" as const, type }))
    : blocksIn(content, /PRIVATE KEY$/, file);
  for (const form of forms) {
    try {
      return createPrivateKey(form);
    } catch {
      // Try the next encoding or PEM block.
    }
  }
  throw new CertificateError(`${file} has no private key in PEM form`);
}

function isDer(content: string | Buffer): content is Buffer {
  return typeof content !== "string" && content[0] === DER_SEQUENCE && !content.includes("-----BEGIN");
}

/** Returns PEM content as ASCII. It removes the zero bytes of UTF-16, and literal `\n` escapes left over from JSON. */
function textOf(content: string | Buffer): string {
  return content.toString("latin1").replace(/\0|\\[rn]/g, "");
}

/** Returns the PEM blocks whose label matches `wanted`, reformatted so that OpenSSL accepts them. */
function blocksIn(content: string | Buffer, wanted: RegExp, file: string): string[] {
  return [...textOf(content).matchAll(BLOCK)]
    .filter(([, label]) => wanted.test(label!))
    .map(([, label, body, end]) => {
      if (end === undefined)
        throw new CertificateError(`${file} is truncated: the line "-----END ${label}-----" is missing`);
      return blockOf(label!, body!.replace(/[^A-Za-z0-9+/=]/g, ""));
    });
}

function blockOf(label: string, base64: string): string {
  return `-----BEGIN ${label}-----\n${base64.replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
}

/** OpenSSL's X509_CERT_AUX, as `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends it. */
const TRUSTED = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex");

/**
 * An intermediate authority in the form in which OpenSSL trusts it without its root. Node's own option for that,
 * `allowPartialTrustChain`, has no effect on a server.
 */
export function anchorOf({ raw }: X509Certificate): string {
  return blockOf("CERTIFICATE", Buffer.concat([raw, TRUSTED]).toString("base64"));
}
