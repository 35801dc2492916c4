import { quoteData } from "../../base/quote-data.ts";

export type DocumentErrorCode =
  | "NOT_TEXT"
  | "INVALID_MARKS"
  | "TOO_DEEP"
  | "VALUE_AND_MAP"
  | "SAME_VARIABLE"
  | "NOT_A_VARIABLE"
  | "NOT_IN_FORMAT";

/** The keys under a prefix form no document, or no environment. The message contains no value, because values can be secret. */
export class DocumentError extends Error {
  override readonly name = "DocumentError";
  readonly code: DocumentErrorCode;
  readonly key: Buffer;

  /** @param problem  the rest of a sentence whose subject is the key */
  constructor(code: DocumentErrorCode, key: Uint8Array | string, problem: string) {
    super(`the key ${quoteKey(key)} ${problem}`);
    this.code = code;
    this.key = Buffer.from(key);
  }
}

export function quoteKey(key: Uint8Array | string): string {
  return quoteData(Buffer.from(key), false);
}
