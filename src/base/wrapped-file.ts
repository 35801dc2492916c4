/** Recognises files that were compressed, archived or encrypted, so that an error can name the cause. */

export interface Signature {
  /** The offset of the magic bytes. */
  readonly at: number;
  readonly hex: string;
  readonly problem: string;
}

const AGE = "this file is encrypted with age; decrypt it first with age --decrypt";
const TAR = "this is a tar archive; extract it first";

export const GZIP: Signature = { at: 0, hex: "1f8b", problem: "this is a gzip file; decompress it first" };

export const WRAPPERS: readonly Signature[] = [
  GZIP,
  { at: 0, hex: "28b52ffd", problem: "this is a zstd file; decompress it first" },
  { at: 0, hex: "fd377a585a", problem: "this is an xz file; decompress it first" },
  { at: 0, hex: "425a68", problem: "this is a bzip2 file; decompress it first" },
  { at: 0, hex: "04224d18", problem: "this is an lz4 file; decompress it first" },
  { at: 0, hex: "504b0304", problem: "this is a zip archive; extract it first" },
  { at: 257, hex: hexOf("ustar\0"), problem: TAR },
  { at: 257, hex: hexOf("ustar  \0"), problem: TAR },
  { at: 0, hex: hexOf("age-encryption.org/v1\n"), problem: AGE },
  { at: 0, hex: hexOf("-----BEGIN AGE ENCRYPTED FILE-----"), problem: AGE },
  {
    at: 0,
    hex: hexOf("-----BEGIN PGP MESSAGE-----"),
    problem: "this file is encrypted with OpenPGP; decrypt it first with gpg --decrypt",
  },
  {
    at: 0,
    hex: hexOf("Salted__"),
    problem: "this file is encrypted with OpenSSL; decrypt it first with openssl enc -d",
  },
];

/** The number of bytes at the start of a file that contain every signature. */
export const SIGNATURE_BYTES = 512;

/** Returns the problem of the first signature that the start of a file matches. */
export function problemOfFormat(head: Buffer, signatures: readonly Signature[]): string | undefined {
  return signatures.find(({ at, hex }) => head.toString("hex", at, at + hex.length / 2) === hex)?.problem;
}

function hexOf(text: string): string {
  return Buffer.from(text).toString("hex");
}
