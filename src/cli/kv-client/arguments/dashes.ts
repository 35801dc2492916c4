import type { Command, Option } from "commander";

/** The whole command line, given the program or one of its direct subcommands. */
export function typedWords(command: Command): readonly string[] {
  return ((command.parent ?? command) as Command & { readonly rawArgs: readonly string[] }).rawArgs;
}

/** The words of the command line that are options of the program, or their values. */
export function typedGlobalWords(command: Command): string[] {
  const { options } = command.parent ?? command;
  const unread = [...typedWords(command)];
  const words: string[] = [];
  while (unread.length > 0 && unread[0] !== "--") {
    const word = unread.shift()!;
    const option = optionIn(word, options);
    if (option === undefined) continue;
    words.push(word);
    if (takesNextWord(option, word)) words.push(unread.shift()!);
  }
  return words;
}

/** Returns the first word that is not an option of the program, or the value of one. It normally names the command. */
export function commandWord({ options }: Command, words: readonly string[]): string | undefined {
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    const option = optionIn(word, options);
    if (option === undefined) return word;
    if (takesNextWord(option, word)) at += 1;
  }
  return undefined;
}

function optionIn(word: string, options: readonly Option[]): Option | undefined {
  // A value can be joined to its flag, as in `--output=json` and `-ojson`.
  const flag = word.startsWith("--") ? word.split("=")[0] : word.slice(0, 2);
  return options.find(({ short, long }) => flag === short || flag === long);
}

function takesNextWord({ required, short, long }: Option, word: string): boolean {
  return required && (word === short || word === long);
}

/**
 * Rejects a word such as `-Vq9`, which commander would read as a group of flags, printing the version and succeeding.
 * @throws UsageError
 */
export function rejectJoinedVersionFlag(program: Command): void {
  const word = typedWords(program).find((typed) => typed === "--version" || typed.startsWith("-V"));
  if (word === "-V" || word === "--version") return;
  program.error(`error: unknown option '${word}'; write -- before a key or value that begins with a dash`);
}

/**
 * Splits positional arguments into the keys before `--` and the command to run after it. Commander drops the `--`, so
 * it is located in the raw command line, `typed`. If there is no key before `--` and no `--prefix`, it introduces a key
 * that begins with a dash, and the command follows a second `--`.
 */
export function atDashes(
  words: readonly string[],
  typed: readonly string[],
  hasPrefix: boolean,
): { readonly keys: readonly string[]; readonly toRun: readonly string[] } {
  const keysBefore = (at: number): number => words.length - (typed.length - at - 1);
  const dashes = typed.findIndex(
    (word, at) =>
      word === "--" &&
      keysBefore(at) >= 0 &&
      typed.slice(at + 1).every((later, i) => later === words[keysBefore(at) + i]),
  );
  if (dashes === -1) return { keys: words, toRun: [] };
  const keys = words.slice(0, keysBefore(dashes));
  const rest = words.slice(keys.length);
  if (keys.length > 0 || hasPrefix) return { keys, toRun: rest };
  const again = rest.indexOf("--");
  return again === -1
    ? { keys: rest, toRun: [] }
    : { keys: rest.slice(0, again), toRun: rest.slice(again + 1) };
}

/**
 * Returns the external command to run, given the words that follow a subcommand's own arguments.
 * @throws UsageError if the words are not preceded by `--`
 */
export function commandAfterDashes(command: Command, words: readonly string[]): readonly string[] {
  if (words.length === 0) return words;
  // Drop a leading `--`. Commander removes only the first `--`, which the user may have typed before an earlier
  // argument.
  if (words[0] === "--" && words.length > 1) return words.slice(1);
  if (typedWords(command).at(-words.length - 1) === "--") return words;
  const own = command.registeredArguments.length - 1;
  return command.error(
    `error: too many arguments for '${command.name()}'. Expected ${own} arguments but got ${own + words.length}. Put text that contains spaces in quotes.`,
    { code: "commander.excessArguments" },
  );
}
