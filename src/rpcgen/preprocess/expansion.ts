import { isWord, type Token } from "../syntax/token.ts";
import { isRestGiven, matched, readArguments, wrongNumber } from "./arguments.ts";
import type { Macro } from "./macro.ts";
import { inPlaceOf, substituted } from "./substitution.ts";

/** The maximum nesting of macro calls in arguments. */
const DEPTH_MAX = 200;

/** The token stream after a macro's name, from which its arguments are read. */
export interface Following {
  /** Whether a parenthesis is next. */
  readonly opens: () => boolean;
  /** Consumes the next token, or returns undefined if the arguments cannot continue. */
  readonly next: () => Token | undefined;
}

/** The callbacks through which macro expansion looks up macros, limits its work and reports errors. */
export interface ExpansionHost {
  readonly named: (token: Token) => Macro | undefined;
  /** Deducts `steps` from the limit on macro expansion work. Returns false once the limit is exhausted. */
  readonly spend: (steps: number) => boolean;
  readonly report: (message: string, macro: Macro) => void;
}

/** A macro's replacement tokens, while they are being read. */
interface Frame {
  readonly name: string;
  readonly tokens: readonly Token[];
  index: number;
}

const NOTHING: Following = { opens: () => false, next: () => undefined };

/**
 * Expands macros as C does (C17 §6.10.3): first each argument separately, then the result together with the
 * following tokens. A macro is not expanded inside its own expansion.
 */
export class Expansion {
  private readonly host: ExpansionHost;
  private readonly following: Following;
  private readonly depth: number;
  /** The macros being expanded, including those of enclosing calls. */
  private readonly active: Set<string>;
  private readonly frames: Frame[] = [];

  constructor(host: ExpansionHost, following: Following, depth = 0, active: Set<string> = new Set()) {
    this.host = host;
    this.following = following;
    this.depth = depth;
    this.active = active;
  }

  /** @returns the fully expanded tokens; none if a limit was exceeded */
  run(tokens: readonly Token[]): Token[] {
    const result: Token[] = [];
    this.frames.push({ name: "", tokens, index: 0 });
    for (let token = this.take(); token !== undefined; token = this.take()) {
      if (!this.host.spend(1)) return [];
      const macro = token.isFinal === true ? undefined : this.host.named(token);
      const body = macro && this.bodyOf(macro);
      if (body === undefined) {
        result.push(token);
      } else {
        this.active.add(token.text);
        this.frames.push({ name: token.text, tokens: inPlaceOf(token, body), index: 0 });
      }
    }
    return result;
  }

  /** Returns the next token without consuming it, and pops the expansions that are exhausted. */
  private peek(): Token | undefined {
    for (let frame = this.frames.at(-1); frame !== undefined; frame = this.frames.at(-1)) {
      const token = frame.tokens[frame.index];
      if (token !== undefined) return token;
      this.active.delete(frame.name);
      this.frames.pop();
    }
    return undefined;
  }

  private take(): Token | undefined {
    const token = this.peek();
    if (token === undefined) return undefined;
    this.frames.at(-1)!.index += 1;
    return isWord(token) && this.active.has(token.text) ? { ...token, isFinal: true } : token;
  }

  /** Expands the macro whose name was just read; undefined if this is not a call, or an invalid one. */
  private bodyOf(macro: Macro): readonly Token[] | undefined {
    const { parameters } = macro;
    if (parameters === undefined) return this.substituted(macro, [], true);
    const next = this.peek();
    if (next === undefined ? !this.following.opens() : next.kind !== "(") return undefined;
    const found = readArguments(parameters, () =>
      this.host.spend(1) ? (this.take() ?? this.following.next()) : undefined,
    );
    const { name } = macro.origin;
    if (found === undefined) {
      this.host.report(`the arguments of "${name}" have no closing parenthesis`, macro);
      return undefined;
    }
    const given = matched(parameters, found);
    if (given === undefined) this.host.report(wrongNumber(name, parameters, found.length), macro);
    return given && this.substituted(macro, given, isRestGiven(parameters, found));
  }

  private substituted(macro: Macro, given: readonly Token[][], isRest: boolean): readonly Token[] {
    const { host } = this;
    const expanded: Token[][] = [];
    return substituted(macro.body, macro.parameters, {
      written: (index) => given[index]!,
      expanded: (index) => {
        expanded[index] ??= this.argument(given[index]!);
        return expanded[index];
      },
      isRestGiven: isRest,
      spend: host.spend,
      report: (message) => host.report(message, macro),
    });
  }

  /** Expands an argument in isolation from the tokens after it. */
  private argument(tokens: readonly Token[]): Token[] {
    const { host, depth, active } = this;
    if (depth === DEPTH_MAX) host.spend(Number.POSITIVE_INFINITY);
    return new Expansion(host, NOTHING, depth + 1, active).run(tokens);
  }
}
