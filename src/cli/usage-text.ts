import type { Command, CommanderError } from "commander";

/**
 * Formats a usage error from commander as one line.
 * @param command  the program or subcommand whose `--help` the line refers to
 */
export function usageText({ message }: Pick<CommanderError, "message">, command: string): string {
  const problem = message
    .replace(/^error: /, "")
    .trimEnd()
    .replace(/\s*\n\s*/g, " ");
  return `${problem} (see ${command} --help)`;
}

/** The method by which commander refuses an unknown option. Its types do not declare it. */
interface Suggesting {
  unknownOption(flag: string): void;
}

/**
 * Adds a "Did you mean" suggestion to the error for an unknown `--name=value`. commander finds none by itself, because
 * it compares all of `--sever=db1:9001`, including the value, with the known options.
 * @param command  a command on which `exitOverride` was called
 */
export function withSuggestion(command: Command, { message }: Pick<CommanderError, "message">): string {
  const flag = /unknown option '(--[^=']+)=/.exec(message)?.[1];
  if (flag === undefined || message.includes("Did you mean")) return message;
  try {
    (command as unknown as Suggesting).unknownOption(flag);
  } catch (error) {
    const suggestion = /\(Did you mean .*\)/.exec((error as Error).message);
    if (suggestion !== null) return `${message} ${suggestion[0]}`;
  }
  return message;
}
