import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { BmpString, OctetString } from "asn1js";
import {
  Attribute,
  AuthenticatedSafe,
  CertBag,
  Certificate,
  PFX,
  PKCS8ShroudedKeyBag,
  PrivateKeyInfo,
  SafeBag,
  SafeContents,
} from "pkijs";

/* The object identifiers of PKCS #12 bags and their attributes (RFC 7292 §4.2 and RFC 2985 §5.5). */
const KEY_BAG = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG = "1.2.840.113549.1.12.10.1.3";
const FRIENDLY_NAME = "1.2.840.113549.1.9.20";
const LOCAL_KEY_ID = "1.2.840.113549.1.9.21";
/** The iteration count for key derivation. It can be low, because the password is random. */
const ITERATIONS = 2_048;

/** Builds a PKCS #12 file for browsers, with a certificate, its private key and its intermediate CAs. */
export async function pkcs12(
  name: string,
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  keyPem: string,
  secret: string,
): Promise<Buffer> {
  const own = (bytes: Uint8Array): ArrayBuffer => new Uint8Array(bytes).buffer;
  const password = own(Buffer.from(secret));
  const id = own(createHash("sha1").update(certificate.raw).digest());
  const bagAttributes = [
    new Attribute({ type: FRIENDLY_NAME, values: [new BmpString({ value: name })] }),
    new Attribute({ type: LOCAL_KEY_ID, values: [new OctetString({ valueHex: id })] }),
  ];
  const keyDer = createPrivateKey(keyPem).export({ type: "pkcs8", format: "der" });
  const key = new PKCS8ShroudedKeyBag({ parsedValue: PrivateKeyInfo.fromBER(own(keyDer)) });
  const contentEncryptionAlgorithm = { name: "AES-CBC", length: 256, iv: new ArrayBuffer(16) };
  await key.makeInternalValues({
    password,
    contentEncryptionAlgorithm,
    hmacHashAlgorithm: "SHA-256",
    iterationCount: ITERATIONS,
  });
  const bagOf = ({ raw }: X509Certificate): CertBag =>
    new CertBag({ parsedValue: Certificate.fromBER(own(raw)) });
  const safeBags = [
    new SafeBag({ bagId: KEY_BAG, bagValue: key, bagAttributes }),
    new SafeBag({ bagId: CERTIFICATE_BAG, bagValue: bagOf(certificate), bagAttributes }),
    ...intermediates.map((issuer) => new SafeBag({ bagId: CERTIFICATE_BAG, bagValue: bagOf(issuer) })),
  ];
  const authenticatedSafe = new AuthenticatedSafe({
    parsedValue: { safeContents: [{ privacyMode: 0, value: new SafeContents({ safeBags }) }] },
  });
  await authenticatedSafe.makeInternalValues({ safeContents: [{}] });
  const file = new PFX({ parsedValue: { integrityMode: 0, authenticatedSafe } });
  await file.makeInternalValues({
    password,
    iterations: ITERATIONS,
    pbkdf2HashAlgorithm: "SHA-256",
    hmacHashAlgorithm: "SHA-256",
  });
  return Buffer.from(file.toSchema().toBER());
}

/**
 * Reads the user's certificate from a file that {@link pkcs12} wrote. Only the key needs the password.
 * @throws Error if the file has another layout
 */
export function certificateInPkcs12(bytes: Uint8Array): X509Certificate {
  const { authSafe } = PFX.fromBER(new Uint8Array(bytes));
  const { safeContents } = AuthenticatedSafe.fromBER(authSafe.content.getValue());
  const { safeBags } = SafeContents.fromBER(safeContents[0]?.content.getValue());
  const bag = safeBags.find(({ bagId }) => bagId === CERTIFICATE_BAG)?.bagValue;
  if (!(bag instanceof CertBag && bag.certValue instanceof OctetString))
    throw new Error("the file has no unencrypted certificate");
  return new X509Certificate(Buffer.from(bag.certValue.getValue()));
}
