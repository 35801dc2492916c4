import type { Diagnostic, RelatedPlace } from "./errors.ts";
import type { Source, Span } from "./source.ts";

/** The maximum number of errors to keep. An invalid file could otherwise produce one for each character. */
const ERRORS_MAX = 10_000;

/** Collects the errors in a `.x` file. */
export class Report {
  readonly diagnostics: Diagnostic[] = [];
  /** The command-line flags to suggest for undefined names. */
  readonly flags: Set<string> = new Set();
  private isSound = true;
  private isClosed = false;
  private readonly hidden = new Set<string>();
  /** The reports of other files, whose errors may explain undefined names in this file. */
  private readonly others = new Set<Report>();
  /** The offsets in each source at which an extension to the RFCs has been reported. */
  private readonly beyond = new Map<Source, Set<number>>();
  readonly isStrict: boolean;

  /** @param isStrict  whether only the languages of RFC 4506 §6 and RFC 5531 §12 are taken */
  constructor(isStrict: boolean = false) {
    this.isStrict = isStrict;
  }

  /** Whether a fatal error has been reported, so that further errors are ignored. */
  get isOver(): boolean {
    return this.isClosed;
  }

  /** Whether an error may have dropped arbitrary definitions, so that undefined names should not be reported. */
  get isIncomplete(): boolean {
    return !this.isSound;
  }

  error(message: string, span: Span, related?: RelatedPlace): void {
    this.isSound = false;
    this.add(message, span, related);
  }

  /** Reports an error without marking the file as incomplete. Pass the names of any lost definitions to `hide`. */
  mistake(message: string, span: Span, related?: RelatedPlace): void {
    this.add(message, span, related);
  }

  /** Reports a fatal error. All earlier and later errors are discarded. */
  only(message: string, span: Span): void {
    if (this.isClosed) return;
    this.diagnostics.length = 0;
    this.error(message, span);
    this.isClosed = true;
  }

  /** Suggests a command-line flag that would fix one of the errors. */
  advise(flag: string): void {
    this.flags.add(flag);
  }

  /** Suppresses "not defined" errors for names that an unparsable definition may have declared. */
  hide(names: Iterable<string>): void {
    for (const name of names) this.hidden.add(name);
  }

  /** Suppresses "not defined" errors for names that another file may have lost through its own errors. */
  dependOn(other: Report): void {
    this.others.add(other);
  }

  isHidden(name: string): boolean {
    return this.hidden.has(name) || [...this.others].some((other) => other.mayHide(name));
  }

  /** Whether an error may have dropped the definition of `name`. */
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
   * @param message  the error text, with the RFC section and the standard alternative
   */
  beyondRfc(message: string, span: Span): void {
    if (!this.isStrict) return;
    // Report at most one error for each source position.
    const places = this.beyond.get(span.source) ?? new Set();
    if (!places.has(span.start)) this.add(message, span);
    this.beyond.set(span.source, places.add(span.start));
  }
}
