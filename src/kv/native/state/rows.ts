const CHUNK_SHIFT = 10;
const CHUNK_ROWS = 1 << CHUNK_SHIFT;

/** Stands for "no row". It is never allocated. */
export const NO_ROW = 0;

/** The word of a released row that links it to the next released row. */
const NEXT_RELEASED = 0;

/**
 * Numbered rows of equal size outside V8's heap, where they cost no object headers and no garbage collection. A field
 * is a 32-bit word, or a double that takes two words. Both are addressed by their offset in words, which is even for
 * a double. Released rows are reused, but their memory is not returned to the system.
 */
export class Rows {
  private readonly rowWords: number;
  private readonly words: Uint32Array[] = [];
  private readonly doubles: Float64Array[] = [];
  private lastRow = NO_ROW;
  private released = NO_ROW;

  /** @param rowWords  the size of a row, which must be even */
  constructor(rowWords: number) {
    this.rowWords = rowWords;
  }

  /** Returns a row whose fields are all 0. */
  allocate(): number {
    const row = this.released;
    if (row === NO_ROW) return this.append();
    this.released = this.word(row, NEXT_RELEASED);
    this.setWord(row, NEXT_RELEASED, 0);
    return row;
  }

  /** Frees a row. Until it is reused, all its words but the first read as 0. */
  release(row: number): void {
    for (let field = 0; field < this.rowWords; field++) this.setWord(row, field, 0);
    this.setWord(row, NEXT_RELEASED, this.released);
    this.released = row;
  }

  word(row: number, field: number): number {
    return this.words[row >>> CHUNK_SHIFT]![this.offsetOf(row, field)]!;
  }

  setWord(row: number, field: number, value: number): void {
    this.words[row >>> CHUNK_SHIFT]![this.offsetOf(row, field)] = value;
  }

  double(row: number, field: number): number {
    return this.doubles[row >>> CHUNK_SHIFT]![this.offsetOf(row, field) >>> 1]!;
  }

  setDouble(row: number, field: number, value: number): void {
    this.doubles[row >>> CHUNK_SHIFT]![this.offsetOf(row, field) >>> 1] = value;
  }

  private offsetOf(row: number, field: number): number {
    return (row & (CHUNK_ROWS - 1)) * this.rowWords + field;
  }

  private append(): number {
    this.lastRow += 1;
    if (this.lastRow >>> CHUNK_SHIFT === this.words.length) {
      const chunk = new Uint32Array(CHUNK_ROWS * this.rowWords);
      this.words.push(chunk);
      this.doubles.push(new Float64Array(chunk.buffer));
    }
    return this.lastRow;
  }
}
