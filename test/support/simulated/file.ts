/** What a disk writes as a whole or not at all. */
export const SECTOR_BYTES = 512;

/** Part of an unsynced write that lies in one sector. */
interface Piece {
  readonly position: number;
  readonly bytes: Uint8Array;
}

/**
 * The contents of one file, twice: as the processes see them, and as the disk holds them. Between the two lie the
 * writes that were not synced yet; the power failing, any of their sectors may or may not have arrived.
 */
export class SimulatedFile {
  private cached: Buffer = Buffer.alloc(0);
  private durable: Buffer = Buffer.alloc(0);
  private pieces: Piece[] = [];

  get sizeBytes(): number {
    return this.cached.length;
  }

  /** What a process would read now. */
  get content(): Buffer {
    return this.cached;
  }

  /** What is on the disk for certain. */
  get durableContent(): Buffer {
    return this.durable;
  }

  write(position: number, bytes: Uint8Array): void {
    this.cached = withBytes(this.cached, position, bytes);
    const copy = new Uint8Array(bytes);
    const end = position + bytes.length;
    for (let at = position; at < end;) {
      const next = Math.min(end, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES);
      this.pieces.push({ position: at, bytes: copy.subarray(at - position, next - position) });
      at = next;
    }
  }

  truncate(sizeBytes: number): void {
    this.cached = resized(this.cached, sizeBytes);
    // Simplification: shrinking is durable at once, growing with the next sync.
    if (sizeBytes < this.durable.length) this.durable = resized(this.durable, sizeBytes);
  }

  /** How many writes a sync that begins now covers. */
  get unsyncedPieces(): number {
    return this.pieces.length;
  }

  /** The first `count` unsynced pieces have reached the disk. */
  sync(count: number, sizeBytes: number): void {
    for (const piece of this.pieces.splice(0, count)) this.persist(piece);
    if (this.durable.length < sizeBytes) this.durable = resized(this.durable, sizeBytes);
  }

  /** Flushes the unsynced pieces that begin in a range. A piece that does not arrive counts as clean from now on. */
  syncRange(start: number, end: number, arrives: () => boolean): void {
    const isInRange = ({ position }: Piece): boolean => position >= start && position < end;
    for (const piece of this.pieces) if (isInRange(piece) && arrives()) this.persist(piece);
    this.pieces = this.pieces.filter((piece) => !isInRange(piece));
  }

  /** A sync failed: what arrived arrived, and the kernel takes the rest for clean from now on. */
  failSync(arrives: () => boolean): void {
    for (const piece of this.pieces.splice(0)) if (arrives()) this.persist(piece);
  }

  /** The power fails: of the unsynced writes, any part is on the disk, in any order. */
  losePower(arrives: () => boolean): void {
    const size = arrives() ? this.cached.length : this.durable.length;
    for (const piece of this.pieces.splice(0)) if (arrives()) this.persist(piece);
    this.durable = resized(this.durable, size);
    this.cached = Buffer.from(this.durable);
  }

  /** Puts other contents on the disk, for tests of damage. */
  overwrite(content: Uint8Array): void {
    this.pieces = [];
    this.durable = Buffer.from(content);
    this.cached = Buffer.from(content);
  }

  /** The medium has changed a bit by itself. */
  flipBit(position: number, bit: number): void {
    for (const content of [this.cached, this.durable])
      if (position < content.length) content[position]! ^= 1 << bit;
  }

  private persist({ position, bytes }: Piece): void {
    this.durable = withBytes(this.durable, position, bytes);
  }
}

/** Zeros follow the contents that lie in these, so a file that grows by sectors is not copied for each. */
const SPACIOUS = new WeakSet<ArrayBufferLike>();

function withBytes(content: Buffer, position: number, bytes: Uint8Array): Buffer {
  const sizeBytes = Math.max(content.length, position + bytes.length);
  let target = content;
  if (sizeBytes > content.length) {
    const hasRoom = SPACIOUS.has(content.buffer) && content.buffer.byteLength >= sizeBytes;
    const { buffer } = hasRoom ? content : resized(content, 2 * sizeBytes);
    SPACIOUS.add(buffer);
    target = Buffer.from(buffer, 0, sizeBytes);
  }
  target.set(bytes, position);
  return target;
}

/** Cut off, or filled with zeros. */
function resized(content: Buffer, sizeBytes: number): Buffer {
  const copy = Buffer.alloc(sizeBytes);
  content.copy(copy, 0, 0, sizeBytes);
  return copy;
}
