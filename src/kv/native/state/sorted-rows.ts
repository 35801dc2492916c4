import { NO_ROW, type Rows } from "./rows.ts";

const BLOCK_ROWS = 512;

interface Block {
  readonly rows: Uint32Array;
  count: number;
}

/**
 * An index of rows, sorted by a double (the major field) and then by a word (the minor field). Ties are sorted by row
 * number. It is a B-tree of two levels that takes about six bytes for each row. Unlike a hash table, it is never
 * rebuilt, and no choice of values makes it slow.
 *
 * The two fields must not change while the row is in the index.
 */
export class SortedRows {
  private readonly rows: Rows;
  private readonly majorField: number;
  private readonly minorField: number;
  /** A block is empty only if it is the only block. */
  private readonly blocks: Block[] = [emptyBlock()];
  private count = 0;

  constructor(rows: Rows, majorField: number, minorField: number) {
    this.rows = rows;
    this.majorField = majorField;
    this.minorField = minorField;
  }

  get size(): number {
    return this.count;
  }

  /** Returns the first row whose fields are not less than these values, or `NO_ROW`. */
  firstFrom(major: number, minor: number): number {
    const block = this.blocks[this.blockFor(major, minor, NO_ROW)]!;
    const position = this.positionIn(block, major, minor, NO_ROW);
    return position < block.count ? block.rows[position]! : NO_ROW;
  }

  /** Visits the rows in order from `firstFrom`, until `visit` returns false. It must not change the index. */
  scan(major: number, minor: number, visit: (row: number) => boolean): void {
    const { blocks } = this;
    const first = this.blockFor(major, minor, NO_ROW);
    let position = this.positionIn(blocks[first]!, major, minor, NO_ROW);
    for (let number = first; number < blocks.length; number++) {
      const { rows, count } = blocks[number]!;
      for (; position < count; position++) if (!visit(rows[position]!)) return;
      position = 0;
    }
  }

  add(row: number): void {
    const major = this.rows.double(row, this.majorField);
    const minor = this.rows.word(row, this.minorField);
    const number = this.blockFor(major, minor, row);
    const block = this.blocks[number]!;
    const position = this.positionIn(block, major, minor, row);
    block.rows.copyWithin(position + 1, position, block.count);
    block.rows[position] = row;
    block.count += 1;
    this.count += 1;
    if (block.count === BLOCK_ROWS) this.split(number);
  }

  /** Removes a row, which must be in the index. */
  remove(row: number): void {
    const major = this.rows.double(row, this.majorField);
    const minor = this.rows.word(row, this.minorField);
    const number = this.blockFor(major, minor, row);
    const block = this.blocks[number]!;
    const position = this.positionIn(block, major, minor, row);
    block.rows.copyWithin(position, position + 1, block.count);
    block.count -= 1;
    this.count -= 1;
    if (number + 1 < this.blocks.length) this.joinIfSparse(number);
    if (number > 0) this.joinIfSparse(number - 1);
  }

  /** Returns the number of the first block that does not end before these values, or of the last block. */
  private blockFor(major: number, minor: number, row: number): number {
    let low = 0;
    let high = this.blocks.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { rows, count } = this.blocks[middle]!;
      if (this.isBefore(rows[count - 1]!, major, minor, row)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  private positionIn({ rows, count }: Block, major: number, minor: number, row: number): number {
    let low = 0;
    let high = count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.isBefore(rows[middle]!, major, minor, row)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  private isBefore(other: number, major: number, minor: number, row: number): boolean {
    const otherMajor = this.rows.double(other, this.majorField);
    if (otherMajor !== major) return otherMajor < major;
    const otherMinor = this.rows.word(other, this.minorField);
    return otherMinor === minor ? other < row : otherMinor < minor;
  }

  private split(number: number): void {
    const block = this.blocks[number]!;
    // Deadlines and revisions mostly arrive in ascending order, so few rows will join those that leave the last block.
    const kept = BLOCK_ROWS * (number === this.blocks.length - 1 ? 7 / 8 : 1 / 2);
    const upper = emptyBlock();
    upper.rows.set(block.rows.subarray(kept));
    upper.count = BLOCK_ROWS - kept;
    block.count = kept;
    this.blocks.splice(number + 1, 0, upper);
  }

  /** Joins a block with the next, if either is empty or both fit into three quarters of a block. */
  private joinIfSparse(number: number): void {
    const block = this.blocks[number]!;
    const next = this.blocks[number + 1]!;
    if (block.count > 0 && next.count > 0 && block.count + next.count > (BLOCK_ROWS * 3) / 4) return;
    block.rows.set(next.rows.subarray(0, next.count), block.count);
    block.count += next.count;
    this.blocks.splice(number + 1, 1);
  }
}

function emptyBlock(): Block {
  return { rows: new Uint32Array(BLOCK_ROWS), count: 0 };
}
