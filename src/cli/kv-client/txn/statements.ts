/**
 * This folder parses the transaction language of `kv_client txn`. Start reading at `TransactionText`, which takes the
 * words that `words.ts` produces.
 */

import type { KvSpanOptions, KvTransaction } from "../../../kv/client/keys/transaction.ts";
import { OUTSIDE_COUNTER_RANGE, parseLease, parseTtl } from "../arguments/option-values.ts";
import { TextError, type TextPosition, type Word } from "./words.ts";

/** A transaction that is built at run time, so that the compiler cannot know the types of its results. */
// biome-ignore lint/suspicious/noExplicitAny: as many types as there are texts
export type AnyTransaction = KvTransaction<any, any, any>;

export interface Condition extends TextPosition {
  readonly text: string;
  readonly addTo: (txn: AnyTransaction) => void;
}

/** One parsed operation of a transaction. */
export interface Operation {
  readonly kind: "put" | "putNumbered" | "del" | "delSpan" | "add" | "get" | "range";
  /** The operation's key, or the start of its key range. */
  readonly key: Uint8Array;
  /** Set if the operation deletes all keys that start with `key`. */
  readonly prefixDeletion?: { readonly withLocks: boolean } | undefined;
  /** The `--ttl` of a put, which needs a new lease. */
  readonly ttlMs?: number | undefined;
  /** Adds the operation to a transaction. `granted` is the id of the lease that was created for `ttlMs`. */
  readonly addTo: (txn: AnyTransaction, granted: string | undefined) => void;
}

/** One branch of a transaction: its `if` conditions and its operations, up to the next `else`. */
export interface BranchText {
  readonly conditions: Condition[];
  readonly operations: Operation[];
}

const COMMANDS = "if, else, put, del, add, get and range";
const IF =
  "write: if KEY = VALUE, !=, <, <=, > or >=; if KEY exists; if KEY missing; if KEY revision N; or if KEY lease LEASE";

/** Parses the lines of a transaction into branches. */
export class TransactionText {
  readonly branches: BranchText[] = [{ conditions: [], operations: [] }];
  private readonly file: string;

  /** @throws TextError if a line is invalid or the transaction is empty */
  constructor(file: string, lines: readonly (readonly Word[])[]) {
    this.file = file;
    for (const line of lines) this.read(line);
    const { conditions, operations } = this.branches[0]!;
    if (conditions.length === 0 && operations.length === 0)
      throw new TextError(
        file,
        { line: 1, column: 1 },
        `the transaction is empty; the commands are ${COMMANDS}`,
      );
  }

  private read(line: readonly Word[]): void {
    const [command, ...words] = line as [Word, ...Word[]];
    const branch = this.branches[this.branches.length - 1]!;
    switch (command.isQuoted ? undefined : command.text) {
      case "if":
        if (branch.operations.length > 0)
          throw this.syntaxError(command, "conditions come first; a second branch begins with else");
        branch.conditions.push(this.condition(line));
        return;
      case "else":
        if (branch.conditions.length === 0) throw this.syntaxError(command, "else needs an if before it");
        this.branches.push({ conditions: [], operations: [] });
        if (words.length > 0) this.read(words);
        return;
      default:
        branch.operations.push(this.operation(command, words));
    }
  }

  private operation(command: Word, words: readonly Word[]): Operation {
    switch (command.isQuoted ? undefined : command.text) {
      case "put":
      case "set":
        return this.put(command, words);
      case "get":
      case "cat": {
        const [key] = this.take(command, words, "get KEY", 1);
        return { kind: "get", key, addTo: (txn) => txn.get(key) };
      }
      case "add":
      case "incr": {
        const [key] = this.take(command, words.slice(0, 1), "add KEY [NUMBER]", 1);
        const number = words[1] === undefined ? 1 : this.number(words[1]);
        this.requireEnd(words[2]);
        return { kind: "add", key, addTo: (txn) => txn.add(key, number) };
      }
      case "del":
      case "delete":
      case "rm":
        return this.del(command, words);
      case "range":
      case "scan": {
        const [span, key] = this.span(command, words, "range");
        return { kind: "range", key, addTo: (txn) => txn.range(span) };
      }
      default:
        throw this.syntaxError(
          command,
          `unknown command ${JSON.stringify(command.text)}; the commands are ${COMMANDS}`,
        );
    }
  }

  /** Parses a deletion. `--with-locks` or `--without-locks` can come before or after a key range. */
  private del(command: Word, words: readonly Word[]): Operation {
    if (!isOption(words[0])) {
      const [key] = this.take(command, words, "del KEY, del --prefix PREFIX or del --range START END", 1);
      return { kind: "del", key, addTo: (txn) => txn.delete(key) };
    }
    const afterSpan = words[words[0]!.text === "--range" ? 3 : 2];
    const option = [words[0], afterSpan].find(
      (word) => isOption(word) && /^--with(out)?-locks$/.test(word!.text),
    );
    const [span, key] = this.span(
      command,
      words.filter((word) => word !== option),
      "del",
    );
    const withLocks = option?.text === "--with-locks";
    const prefixDeletion = "prefix" in span ? { withLocks } : undefined;
    return { kind: "delSpan", key, prefixDeletion, addTo: (txn) => txn.deleteRange({ ...span, withLocks }) };
  }

  /** Parses a put. Its options can come before the key or after the value. */
  private put(command: Word, all: readonly Word[]): Operation {
    const words: Word[] = [];
    const options: { numbered?: boolean; ttlMs?: number; lease?: string; keepLease?: boolean } = {};
    for (let at = 0; at < all.length; at++) {
      const word = all[at]!;
      if (!isOption(word) || words.length === 1) {
        words.push(word);
        continue;
      }
      const [name, joined] = word.text.split("=");
      if (name === "--numbered") options.numbered = true;
      else if ((options.ttlMs ?? options.lease ?? options.keepLease) !== undefined)
        throw this.syntaxError(word, "write only one of --ttl, --lease and --keep-ttl");
      else if (name === "--keep-ttl") options.keepLease = true;
      else if (name === "--ttl") options.ttlMs = this.parsed(word, parseTtl, joined ?? all[++at]?.text);
      else if (name === "--lease") options.lease = this.parsed(word, parseLease, joined ?? all[++at]?.text);
      else
        throw this.syntaxError(
          word,
          "write: put KEY VALUE or put --numbered KEY VALUE, with --ttl TIME, --lease ID or --keep-ttl",
        );
    }
    const { numbered = false, ttlMs, keepLease = false } = options;
    if (numbered && keepLease)
      throw this.syntaxError(
        command,
        "--keep-ttl cannot be used with --numbered, which always creates a new key",
      );
    const [key, value] = this.take(
      command,
      words,
      numbered ? "put --numbered KEY VALUE" : "put KEY VALUE",
      2,
    );
    const addTo: Operation["addTo"] = (txn, lease = options.lease) => {
      const binding = lease === undefined ? { keepLease } : { lease };
      if (numbered) txn.putNumbered(key, value!, binding);
      else txn.put(key, value!, binding);
    };
    return { kind: numbered ? "putNumbered" : "put", key, ttlMs, addTo };
  }

  private parsed<Value>(option: Word, parse: (text: string) => Value, text = ""): Value {
    try {
      return parse(text);
    } catch (error) {
      throw this.syntaxError(option, (error as Error).message);
    }
  }

  /** Parses a key range, written as `--prefix PREFIX` or `--range START END`. */
  private span(
    command: Word,
    words: readonly Word[],
    name: string,
  ): readonly [span: KvSpanOptions, start: Uint8Array] {
    const [option, ...bounds] = words;
    const usage = `${name} --prefix PREFIX or ${name} --range START END`;
    const isRange = isOption(option) && option!.text === "--range";
    if (!isRange && !(isOption(option) && option!.text === "--prefix"))
      throw this.syntaxError(option ?? command, `write: ${usage}`);
    const [start, end] = this.take(command, bounds, usage, isRange ? 2 : 1);
    if (start.length === 0 || end?.length === 0)
      throw this.syntaxError(bounds[0]!, "a prefix or range boundary must not be empty");
    return [isRange ? { start, end: end! } : { prefix: start }, start];
  }

  private condition(line: readonly Word[]): Condition {
    const [command, key, relation, value, ...rest] = line;
    if (key === undefined || relation === undefined) throw this.syntaxError(command!, IF);
    const bytes = key.bytes();
    const place = { line: command!.line, column: command!.column };
    const text = line.map((word) => (word.isQuoted ? `"${word.text}"` : word.text)).join(" ");
    const condition = (addTo: Condition["addTo"]): Condition => ({ ...place, text, addTo });
    if (relation.text === "exists" || relation.text === "missing") {
      this.requireEnd(value);
      return relation.text === "exists"
        ? condition((txn) => txn.if(bytes).exists())
        : condition((txn) => txn.if(bytes).isMissing());
    }
    if (value === undefined) throw this.syntaxError(relation, IF);
    this.requireEnd(rest[0]);
    switch (relation.text) {
      case "=": {
        const wanted = value.bytes();
        return condition((txn) => txn.if(bytes).is(wanted));
      }
      case "!=": {
        const unwanted = value.bytes();
        return condition((txn) => txn.if(bytes).isNot(unwanted));
      }
      case "lease": {
        if (!/^[0-9a-f]{16}$/i.test(value.text))
          throw this.syntaxError(value, "a lease ID must have 16 hex digits");
        return condition((txn) => txn.if(bytes).hasLease(value.text));
      }
      case "revision": {
        const revision = this.number(value);
        if (revision < 0) throw this.syntaxError(value, "a revision must be 0 or greater");
        return condition((txn) => txn.if(bytes).hasRevision(revision));
      }
      default: {
        const compare = NUMBERS[relation.text];
        if (compare === undefined) throw this.syntaxError(relation, IF);
        const { isAtLeast, step } = compare;
        const number = this.number(value) + step;
        if (!Number.isSafeInteger(number))
          throw this.syntaxError(value, "the number is outside the range that a key can hold");
        return condition((txn) =>
          isAtLeast ? txn.if(bytes).isAtLeast(number) : txn.if(bytes).isAtMost(number),
        );
      }
    }
  }

  private number(word: Word): number {
    const number = /^[+-]?\d+$/.test(word.text) ? Number(word.text) : Number.NaN;
    if (Number.isSafeInteger(number)) return number;
    const problem = Number.isNaN(number) ? "not a whole number" : OUTSIDE_COUNTER_RANGE;
    throw this.syntaxError(word, `${JSON.stringify(word.text)} is ${problem}`);
  }

  private take(
    command: Word,
    words: readonly Word[],
    usage: string,
    count: number,
  ): readonly [Uint8Array, ...Uint8Array[]] {
    if (words.length < count) {
      const comment = (words.at(-1) ?? command).isBeforeComment
        ? "; # begins a comment, unless it is in quotes"
        : "";
      throw this.syntaxError(command, `write: ${usage}${comment}`);
    }
    this.requireEnd(words[count]);
    return words.map((word) => word.bytes()) as [Uint8Array, ...Uint8Array[]];
  }

  private requireEnd(word: Word | undefined): void {
    if (word !== undefined)
      throw this.syntaxError(word, "too many arguments; quote text that contains spaces");
  }

  private syntaxError(place: TextPosition, problem: string): TextError {
    return new TextError(this.file, place, problem);
  }
}

/** Expresses each numeric comparison as "at least" or "at most" the operand plus `step`: `< 5` is "at most 4". */
const NUMBERS: Readonly<Record<string, { readonly isAtLeast: boolean; readonly step: number }>> = {
  "<": { isAtLeast: false, step: -1 },
  "<=": { isAtLeast: false, step: 0 },
  ">": { isAtLeast: true, step: 1 },
  ">=": { isAtLeast: true, step: 0 },
};

function isOption(word: Word | undefined): boolean {
  return word !== undefined && !word.isQuoted && word.text.startsWith("--");
}
