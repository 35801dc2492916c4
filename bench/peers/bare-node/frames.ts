/** A frame begins with the length of its body. */
export const HEADER_BYTES = 4;

/** Returns a frame that holds a count. All acknowledgements have this form. */
export function countFrame(count: number): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + 4);
  frame.writeUInt32BE(4);
  frame.writeUInt32BE(count, HEADER_BYTES);
  return frame;
}

export function countIn(frame: Buffer): number {
  return frame.readUInt32BE(HEADER_BYTES);
}

/** Returns a listener for a socket's data, which passes on each frame with its header. */
export function frameReader(onFrame: (frame: Buffer) => void): (chunk: Buffer) => void {
  let chunks: Buffer[] = [];
  let bufferedBytes = 0;
  let neededBytes = HEADER_BYTES;
  return (chunk) => {
    chunks.push(chunk);
    bufferedBytes += chunk.length;
    if (bufferedBytes < neededBytes) return;
    const data = chunks.length === 1 ? chunk : Buffer.concat(chunks, bufferedBytes);
    let at = 0;
    for (;;) {
      bufferedBytes = data.length - at;
      neededBytes = HEADER_BYTES + (bufferedBytes < HEADER_BYTES ? 0 : data.readUInt32BE(at));
      if (bufferedBytes < neededBytes) break;
      onFrame(data.subarray(at, at + neededBytes));
      at += neededBytes;
    }
    chunks = bufferedBytes === 0 ? [] : [data.subarray(at)];
  };
}
