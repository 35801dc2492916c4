/** A smaller buffer is not worth the call, and may be a part of Node's pool. */
const FREED_BYTES_MIN = 8 * 1024;

let closedPort: InstanceType<typeof MessageChannel>["port1"] | undefined;

/**
 * Frees a buffer now, instead of at a garbage collection. All its views become empty. The caller must be its only
 * owner, and no write of it may be pending, because Node.js would go on to send the freed memory.
 */
export function freeBuffer(buffer: ArrayBufferLike & { transfer?(bytes: number): unknown }): void {
  if (buffer.byteLength < FREED_BYTES_MIN) return;
  if (buffer.transfer !== undefined) {
    buffer.transfer(0);
    return;
  }
  // Node.js 20 lacks `transfer`, and `structuredClone` only moves the memory to new garbage. A closed port drops it.
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  closedPort.postMessage(undefined, [buffer as ArrayBuffer]);
}
