/** Reads the flags that let a certificate sign others. Node.js exposes neither `keyUsage` nor `cA` by itself. */
import type { X509Certificate } from "node:crypto";

interface DerElement {
  readonly tag: number;
  readonly content: Buffer;
}

/** The DER tags of a BOOLEAN, and of the field `extensions` (RFC 5280 §4.1). */
const BOOLEAN = 0x01;
const EXTENSIONS = 0xa3;
/** The encoded object identifiers 2.5.29.15 and 2.5.29.19. */
const KEY_USAGE = "551d0f";
const BASIC_CONSTRAINTS = "551d13";
/** keyCertSign and cRLSign in the first byte of the key usage (RFC 5280 §4.2.1.3). */
const SIGNING_USAGES = 0x04 | 0x02;

/** Whether a certificate has none of `cA`, `keyCertSign` and `cRLSign`. It is false if the certificate is not in DER. */
export function isLeaf({ raw }: X509Certificate): boolean {
  try {
    const signedFields = elementsIn(firstIn(firstIn(raw)));
    const extensions = signedFields.find(({ tag }) => tag === EXTENSIONS);
    return extensions === undefined || !elementsIn(firstIn(extensions.content)).some(allowsSigning);
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}

function allowsSigning(extension: DerElement): boolean {
  const fields = elementsIn(extension.content);
  const id = fields[0]!.content.toString("hex");
  const value = fields.at(-1)!.content;
  // The first byte of a BIT STRING counts its unused bits.
  if (id === KEY_USAGE) return (firstIn(value).readUInt8(1) & SIGNING_USAGES) !== 0;
  if (id !== BASIC_CONSTRAINTS) return false;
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
