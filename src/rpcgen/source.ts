/** A range of source text. `start` is inclusive and `end` is exclusive. */
export interface Span {
  readonly source: Source;
  readonly start: number;
  readonly end: number;
  /** The macro used here, if the span refers to part of its expansion. */
  readonly macro?: MacroOrigin;
}

/** The macro whose expansion produced a piece of code. */
export interface MacroOrigin {
  readonly name: string;
  /** The location of the macro's name in its `#define`. */
  readonly span: Span;
  /** The lines of the comments on the `#define`. */
  readonly doc: readonly string[];
}

/** A location to show to the user. Lines and columns start at 1. */
export interface Position {
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/** A `#line` directive, which sets the reported file and line number of the following lines. */
interface LineMarker {
  /** The physical line number of the directive. */
  readonly behind: number;
  readonly line: number;
  readonly file: string;
}

/**
 * The text of one `.x` file, with the name to use in errors. The header comment of generated code contains
 * the name without its directory. A file that is included twice has two `Source` objects.
 */
export class Source {
  readonly text: string;
  readonly name: string;
  /** The `#include` that loaded this file, or undefined for a top-level file. */
  readonly includedFrom: Span | undefined;
  private readonly lineStarts: readonly number[];
  private readonly markers: LineMarker[] = [];

  constructor(text: string, name: string = "input.x", includedFrom?: Span) {
    this.text = text;
    this.name = name;
    this.includedFrom = includedFrom;
    const starts = [0];
    for (let at = text.indexOf("\n"); at !== -1; at = text.indexOf("\n", at + 1)) starts.push(at + 1);
    this.lineStarts = starts;
  }

  /** The number of the line of this text that holds the character at `offset`. */
  lineAt(offset: number): number {
    return lastAtMost(this.lineStarts, offset, (start) => start) + 1;
  }

  /** Returns the column of the character at `offset`, starting at 1. */
  columnAt(offset: number): number {
    return offset - this.lineStarts[this.lineAt(offset) - 1]! + 1;
  }

  /** Returns the location of `offset`, taking `#line` directives into account. */
  position(offset: number): Position {
    const line = this.lineAt(offset);
    const column = this.columnAt(offset);
    const marker = this.markers[lastAtMost(this.markers, line - 1, ({ behind }) => behind)];
    if (marker === undefined) return { file: this.name, line, column };
    return { file: marker.file, line: marker.line + line - marker.behind - 1, column };
  }

  /** Applies a `#line` directive at `offset`. If `file` is undefined, the file name stays the same. */
  renumber(offset: number, line: number, file: string | undefined): void {
    const behind = this.lineAt(offset);
    this.markers.push({ behind, line, file: file ?? this.position(offset).file });
  }

  /** Returns the text of a line, without the line terminator. */
  line(line: number): string {
    const start = this.lineStarts[line - 1]!;
    const next = this.lineStarts[line];
    return this.text.slice(start, next === undefined ? undefined : next - 1).replace(/\r$/, "");
  }
}

/** Returns the range from `first` to `last`, or just `first` if they are in different files or come from a macro. */
export function spanOver(first: Span, last: Span): Span {
  const { source, start } = first;
  const isOne = last.source === source && first.macro === undefined && last.macro === undefined;
  return isOne ? { source, start, end: last.end } : first;
}

/**
 * The index of the last item whose key is at most `limit`, of items that are sorted by key; −1 if there is
 * none.
 */
function lastAtMost<Item>(items: readonly Item[], limit: number, key: (item: Item) => number): number {
  let low = -1;
  let high = items.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (key(items[middle]!) <= limit) low = middle;
    else high = middle - 1;
  }
  return low;
}
