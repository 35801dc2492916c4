import { XdrWriter } from "../../xdr/index.ts";

/** The values that a server sends as C does, although they do not fit their XDR types. */
export interface WriterLeniency {
  readonly allowUnknownEnums?: boolean | undefined;
}

/** Creates a writer for replies. */
export function writerWith(leniency: WriterLeniency, capacityBytes: number): XdrWriter {
  return leniency.allowUnknownEnums === true
    ? new AnyEnumWriter(capacityBytes)
    : new XdrWriter(capacityBytes);
}

/** A writer that accepts every int as a value of an enum. */
class AnyEnumWriter extends XdrWriter {
  override readonly allowsUnknownEnums: boolean = true;
}
