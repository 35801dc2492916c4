import { Report } from "../report.ts";
import type { Span } from "../source.ts";
import { CBranch, type Token } from "../syntax/token.ts";
import { Conditionals } from "./conditionals.ts";
import { Directives } from "./directives.ts";
import type { IncludeHost } from "./includes.ts";
import { Limits } from "./limits.ts";
import type { Macro } from "./macro.ts";
import { defineByOption, Macros } from "./macros.ts";

const DIRECTIVE = /^%\s*#\s*(\w+)\s*(\w*)/;
const NO_FILES: IncludeHost = { find: () => [], imported: () => undefined };

/** Commonly tested macros that `<rpc/rpc.h>` brings in on 64-bit Linux. */
const LIBC_MACROS = {
  __GLIBC__: "2",
  __WORDSIZE: "64",
  __BYTE_ORDER: "1234",
  __LITTLE_ENDIAN: "1234",
  __BIG_ENDIAN: "4321",
  BYTE_ORDER: "1234",
  LITTLE_ENDIAN: "1234",
  BIG_ENDIAN: "4321",
};

/** The macros that the C compiler sees: those of the `.x` file, and those of its `%` lines. */
class HeaderMacros extends Macros {
  /** The names that were tested and are not defined. */
  readonly missing: string[] = [];
  private readonly ofFile: Macros;

  constructor(ofFile: Macros) {
    super(new Limits(), new Report());
    this.ofFile = ofFile;
  }

  override has(name: string): boolean {
    if (this.ofFile.has(name) || super.has(name)) return true;
    this.missing.push(name);
    return false;
  }

  override named(token: Token): Macro | undefined {
    return this.ofFile.named(token) ?? super.named(token);
  }
}

/** A `%#if` that has no `%#endif` yet. */
interface OpenConditional {
  readonly conditionals: Conditionals;
  readonly outer: CBranch;
  /**
   * How likely the C compiler is to take a branch of this `%#if` that evaluated to false. It may see macros that are
   * undefined here.
   */
  others: CBranch;
}

/** Follows `%#if` and related lines. Errors in them are left to the C compiler. */
export class CConditionals {
  private readonly macros: HeaderMacros;
  private readonly open: OpenConditional[] = [];
  private readonly undefinedNames = new Set<string>();
  private hasHeaders = false;

  constructor(macrosOfFile: Macros) {
    this.macros = new HeaderMacros(macrosOfFile);
    for (const [name, value] of Object.entries(LIBC_MACROS)) this.define(name, value);
  }

  /** Whether the C compiler reads the next line. */
  get branch(): CBranch {
    const top = this.open.at(-1);
    if (top === undefined) return CBranch.TAKEN;
    return top.conditionals.isActive || top.outer > top.others ? top.outer : top.others;
  }

  define(name: string, value: string): void {
    defineByOption(name, value, this.macros, new Report());
  }

  /** Reads a line that begins with `%`. */
  read(line: Span, text: string): void {
    const [, directive = "", name = ""] = DIRECTIVE.exec(text) ?? [];
    const fromHash = { ...line, start: line.start + text.indexOf("#") };
    if (/^if(n?def)?$/.test(directive)) {
      this.open.push({
        conditionals: new Conditionals(new Report()),
        outer: this.branch,
        others: CBranch.SKIPPED,
      });
      this.enterBranch(fromHash);
    } else if (directive === "elif" || directive === "else") {
      this.enterBranch(fromHash);
    } else if (directive === "endif") {
      this.open.pop();
    } else if (this.branch === CBranch.TAKEN) {
      if (directive === "include" && !text.includes("<rpc/")) this.hasHeaders = true;
      if (directive === "undef") this.undefinedNames.add(name);
      if (directive === "define" || directive === "undef") this.run(fromHash, new Conditionals(new Report()));
    }
  }

  private enterBranch(line: Span): void {
    const top = this.open.at(-1);
    if (top === undefined) return;
    if (!this.run(line, top.conditionals)) top.others = CBranch.POSSIBLE;
    for (const name of this.macros.missing.splice(0)) {
      const branch = this.branchThatNeeds(name);
      if (branch < top.others) top.others = branch;
    }
  }

  /**
   * Returns how likely the C compiler is to take a branch that depends on a macro that is undefined here. Names that
   * begin with an underscore belong to the compiler and the system, not to the user's headers.
   */
  private branchThatNeeds(missingName: string): CBranch {
    if (missingName.startsWith("__") || this.undefinedNames.has(missingName)) return CBranch.SKIPPED;
    return this.hasHeaders && !missingName.startsWith("_") ? CBranch.POSSIBLE : CBranch.UNLIKELY;
  }

  /** Executes the preprocessor directive on a `%` line, and returns whether it had no errors. */
  private run(line: Span, conditionals: Conditionals): boolean {
    const report = new Report();
    new Directives(this.macros, NO_FILES, new Limits(), report).read(line, [], conditionals);
    return report.diagnostics.length === 0;
  }
}
