import type { Diagnostic, RelatedPlace } from "./errors.ts";
import type { Source, Span } from "./source.ts";

/** How many errors are kept: a file may have as many as it has characters. */
const ERRORS_MAX = 10_000;

/** Collects what is wrong with a `.x` file. */
export class Report {
  readonly diagnostics: Diagnostic[] = [];
  /** Flags that would define the names that nothing defines. */
  readonly flags: Set<string> = new Set();
  private isSound = true;
  private isClosed = false;
  private readonly hidden = new Set<string>();
  /** Of other files that may have the names that this one lacks. */
  private readonly others = new Set<Report>();
  /** Where something is beyond the RFCs. */
  private readonly beyond = new Map<Source, Set<number>>();
  readonly isStrict: boolean;

  /** @param isStrict  whether only the languages of RFC 4506 §6 and RFC 5531 §12 are taken */
  constructor(isStrict: boolean = false) {
    this.isStrict = isStrict;
  }

  /** Whether other errors are not worth reporting. */
  get isOver(): boolean {
    return this.isClosed;
  }

  /**
   * Whether some definitions could not be understood, so that unknown names are missing.
   */
  get isIncomplete(): boolean {
    return !this.isSound;
  }

  error(message: string, span: Span, related?: RelatedPlace): void {
    this.isSound = false;
    this.add(message, span, related);
  }

  /** An error that loses no definitions except those named to `hide`. */
  mistake(message: string, span: Span, related?: RelatedPlace): void {
    this.add(message, span, related);
  }

  /**
   * An error that makes all others worthless, those before it and those after: it is the only one that is
   * kept.
   */
  only(message: string, span: Span): void {
    if (this.isClosed) return;
    this.diagnostics.length = 0;
    this.error(message, span);
    this.isClosed = true;
  }

  /** @param flag  a flag that would fix one of the errors */
  advise(flag: string): void {
    this.flags.add(flag);
  }

  /** These names may be those of definitions that could not be understood. */
  hide(names: Iterable<string>): void {
    for (const name of names) this.hidden.add(name);
  }

  /** The errors of another file may be why names are missing in this one. */
  dependOn(other: Report): void {
    this.others.add(other);
  }

  isHidden(name: string): boolean {
    return this.hidden.has(name) || [...this.others].some((other) => other.mayHide(name));
  }

  /** Whether a definition of this name may be among those that could not be understood. */
  mayHide(name: string): boolean {
    return this.isIncomplete || this.hidden.has(name);
  }

  private add(message: string, span: Span, related?: RelatedPlace): void {
    if (this.isClosed || this.diagnostics.length === ERRORS_MAX) return;
    this.diagnostics.push(related === undefined ? { message, span } : { message, span, related });
  }

  /**
   * Reports an extension to the RFCs, which is an error only in strict mode.
   *
   * @param message  the section that has no such thing, and what to write instead
   */
  beyondRfc(message: string, span: Span): void {
    if (!this.isStrict) return;
    // One error for each place is enough.
    const places = this.beyond.get(span.source) ?? new Set();
    if (!places.has(span.start)) this.add(message, span);
    this.beyond.set(span.source, places.add(span.start));
  }
}
