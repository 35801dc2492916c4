import { NO_ROW, type Rows } from "./rows.ts";

/**
 * Circular, doubly linked lists of rows. The links are two words of each row. A list is identified by its first row,
 * or by `NO_ROW` if it is empty.
 */
export class RowLists {
  private readonly rows: Rows;
  private readonly previousField: number;
  private readonly nextField: number;

  constructor(rows: Rows, previousField: number, nextField: number) {
    this.rows = rows;
    this.previousField = previousField;
    this.nextField = nextField;
  }

  /** Adds a row at the end of a list, and returns the list's first row. */
  append(first: number, row: number): number {
    if (first === NO_ROW) {
      this.link(row, row);
      return row;
    }
    this.link(this.rows.word(first, this.previousField), row);
    this.link(row, first);
    return first;
  }

  /** Removes a row from its list, and returns the list's first row. */
  remove(first: number, row: number): number {
    const next = this.rows.word(row, this.nextField);
    if (next === row) return NO_ROW;
    this.link(this.rows.word(row, this.previousField), next);
    return row === first ? next : first;
  }

  /** Returns the row that follows `row`, or `NO_ROW` at the end of the list. */
  after(first: number, row: number): number {
    const next = this.rows.word(row, this.nextField);
    return next === first ? NO_ROW : next;
  }

  private link(row: number, next: number): void {
    this.rows.setWord(row, this.nextField, next);
    this.rows.setWord(next, this.previousField, row);
  }
}
