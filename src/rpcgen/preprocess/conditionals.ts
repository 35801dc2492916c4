import type { Report } from "../report.ts";
import type { Span } from "../source.ts";

/** An `#if` that has no `#endif` yet. */
interface OpenConditional {
  readonly span: Span;
  /** Whether the lines around it are read at all. */
  readonly isOuterActive: boolean;
  /** Whether one of its groups has been chosen. */
  isDecided: boolean;
  isActive: boolean;
  /** Where its `#else` is. */
  otherwise: Span | undefined;
}

/** Which lines of one file are read: the `#if`s that are open where the preprocessor is. */
export class Conditionals {
  private readonly report: Report;
  private readonly open: OpenConditional[] = [];

  constructor(report: Report) {
    this.report = report;
  }

  /** Whether lines are read where the preprocessor is. */
  get isActive(): boolean {
    return this.open.at(-1)?.isActive ?? true;
  }

  /** `#if` and its like. @param isTrue  asked only if it matters */
  begin(span: Span, isTrue: () => boolean): void {
    const isOuterActive = this.isActive;
    const isActive = isOuterActive && isTrue();
    this.open.push({ span, isOuterActive, isActive, isDecided: isActive, otherwise: undefined });
  }

  /** `#elif`. @param isTrue  asked only if it matters */
  elseIf(span: Span, isTrue: () => boolean): void {
    const top = this.topFor("#elif", span);
    if (top === undefined) return;
    top.isActive = top.isOuterActive && !top.isDecided && isTrue();
    top.isDecided ||= top.isActive;
  }

  /** `#else`. */
  otherwise(span: Span): void {
    const top = this.topFor("#else", span);
    if (top === undefined) return;
    top.otherwise = span;
    top.isActive = top.isOuterActive && !top.isDecided;
    top.isDecided = true;
  }

  /** `#endif`. */
  end(span: Span): void {
    if (this.open.pop() === undefined) this.report.error("there is no #if before this #endif", span);
  }

  /** The end of the file. */
  finish(): void {
    for (const { span } of this.open)
      this.report.error("this conditional has no matching #endif in its file", span);
  }

  private topFor(directive: string, span: Span): OpenConditional | undefined {
    const top = this.open.at(-1);
    if (top === undefined) {
      this.report.error(`there is no #if before this ${directive}`, span);
      return undefined;
    }
    if (top.otherwise === undefined) return top;
    const related = { message: "its #else is here", span: top.otherwise };
    this.report.error(`this ${directive} comes after the #else of its #if`, span, related);
    return undefined;
  }
}
