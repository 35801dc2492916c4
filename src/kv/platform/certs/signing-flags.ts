/** Reads the flags that let a certificate sign others. Node.js exposes neither `keyUsage` nor `cA` by itself. */
import type { X509Certificate } from "node:crypto";

/** An element of `X509Certificate.extensions`, which `@types/node` does not declare yet. */
interface Extension {
  readonly oid: string;
  /** The extension's value in DER. */
  readonly value: Buffer;
}

interface DerElement {
  readonly tag: number;
  readonly content: Buffer;
}

/** The DER tag of a BOOLEAN. */
const BOOLEAN = 0x01;
const KEY_USAGE = "2.5.29.15";
const BASIC_CONSTRAINTS = "2.5.29.19";
/** keyCertSign and cRLSign in the first byte of the key usage (RFC 5280 §4.2.1.3). */
const SIGNING_USAGES = 0x04 | 0x02;

/** Whether a certificate has none of `cA`, `keyCertSign` and `cRLSign`. It is false if they cannot be read. */
export function isLeaf(certificate: X509Certificate): boolean {
  try {
    const { extensions } = certificate as X509Certificate & { readonly extensions: readonly Extension[] };
    return !extensions.some(allowsSigning);
  } catch {
    return false;
  }
}

function allowsSigning({ oid, value }: Extension): boolean {
  // The first byte of a BIT STRING counts its unused bits.
  if (oid === KEY_USAGE) return (firstIn(value).readUInt8(1) & SIGNING_USAGES) !== 0;
  if (oid !== BASIC_CONSTRAINTS) return false;
  return elementsIn(firstIn(value)).some(({ tag, content }) => tag === BOOLEAN && content.readUInt8(0) !== 0);
}

/** Returns the content of the first element. */
function firstIn(bytes: Buffer): Buffer {
  const [first] = elementsIn(bytes);
  if (first === undefined) throw new RangeError("a DER element is missing");
  return first.content;
}

/** Splits consecutive elements. Throws `RangeError` for an indefinite or truncated length. */
function elementsIn(bytes: Buffer): DerElement[] {
  const elements: DerElement[] = [];
  for (let at = 0; at < bytes.length;) {
    const lengthByte = bytes.readUInt8(at + 1);
    const isShort = lengthByte < 0x80;
    const furtherBytes = isShort ? 0 : lengthByte - 0x80;
    const start = at + 2 + furtherBytes;
    const end = start + (isShort ? lengthByte : bytes.readUIntBE(at + 2, furtherBytes));
    elements.push({ tag: bytes.readUInt8(at), content: bytes.subarray(start, end) });
    at = end;
  }
  return elements;
}
