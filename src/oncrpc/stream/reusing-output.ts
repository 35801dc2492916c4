import { XdrWriter } from "../../xdr/index.ts";
import { CorkedOutput, NEW_BUFFER_BYTES } from "./corked-output.ts";

/** A buffer that has held more than this is not kept. */
export const REUSED_BYTES_MAX: number = 2 << 20;

/**
 * An output for a connection that carries bulk data. It fills one buffer while the stream sends the other, so that large
 * writes leave no garbage. The two buffers stay allocated while the connection is idle.
 */
export class ReusingOutput extends CorkedOutput {
  private otherWriter = new XdrWriter(NEW_BUFFER_BYTES);

  protected override takeWritten(): Uint8Array {
    const filled = this.writer;
    if (filled.position > REUSED_BYTES_MAX) return super.takeWritten();
    this.writer = this.otherWriter;
    this.writer.truncate(0);
    this.otherWriter = filled;
    return filled.view();
  }
}
