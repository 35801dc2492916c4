import type { Report } from "../report.ts";
import type { Span } from "../source.ts";

/** An `#if` that has no `#endif` yet. */
interface OpenConditional {
  readonly span: Span;
  /** Whether the enclosing conditionals are all active. */
  readonly isOuterActive: boolean;
  /** Whether one of the conditional's branches has been taken. */
  isDecided: boolean;
  isActive: boolean;
  /** The location of the `#else`, once it has been read. */
  otherwise: Span | undefined;
}

/** Tracks the open `#if` blocks of one file, to decide which lines are skipped. */
export class Conditionals {
  private readonly report: Report;
  private readonly open: OpenConditional[] = [];

  constructor(report: Report) {
    this.report = report;
  }

  /** Whether the current line is compiled, and not skipped by an `#if`. */
  get isActive(): boolean {
    return this.open.at(-1)?.isActive ?? true;
  }

  /** Handles `#if`, `#ifdef` and `#ifndef`. `isTrue` is not called inside a skipped block. */
  begin(span: Span, isTrue: () => boolean): void {
    const isOuterActive = this.isActive;
    const isActive = isOuterActive && isTrue();
    this.open.push({ span, isOuterActive, isActive, isDecided: isActive, otherwise: undefined });
  }

  /** Handles `#elif`. `isTrue` is called only if this branch can still be taken. */
  elseIf(span: Span, isTrue: () => boolean): void {
    const top = this.topFor("#elif", span);
    if (top === undefined) return;
    top.isActive = top.isOuterActive && !top.isDecided && isTrue();
    top.isDecided ||= top.isActive;
  }

  /** Handles `#else`. */
  otherwise(span: Span): void {
    const top = this.topFor("#else", span);
    if (top === undefined) return;
    top.otherwise = span;
    top.isActive = top.isOuterActive && !top.isDecided;
    top.isDecided = true;
  }

  /** Handles `#endif`. */
  end(span: Span): void {
    if (this.open.pop() === undefined) this.report.error("there is no #if before this #endif", span);
  }

  /** Reports the conditionals that are still open at the end of the file. */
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
