import type { Command } from "commander";
import { usageText, withSuggestion } from "../../usage-text.ts";
import type { UsageError } from "./usage-error.ts";

/** Maps commands and options of etcdctl, consul and redis-cli to their equivalents in `kv_client`. */
const EQUIVALENTS: Readonly<Record<string, string>> = {
  mget: "get KEY KEY…",
  mset: "txn",
  multi: "txn",
  exists: "get KEY, which exits with 1 if the key does not exist",
  expire: "put KEY VALUE --ttl TIME",
  setex: "put KEY VALUE --ttl TIME",
  setnx: "put KEY VALUE --if-absent",
  decr: "incr KEY -1",
  incrby: "incr KEY NUMBER",
  rename: "mv",
  copy: "cp",
  dbsize: "count",
  ping: "status",
  endpoint: "status",
  timetolive: "ttl KEY, or lease list",
  "keep-alive": "lease renew --keep",
  "--endpoints": "--server",
  "--cacert": "--certs DIRECTORY",
  "--rev": "--revision; for watch, --from",
  "--keys-only": "ls --recursive, or range --keys-only",
  "--print-value-only": "get KEY, which prints only the value",
  "--from-key": "range KEY",
  "--count-only": "count",
  "--ignore-lease": "--keep-ttl",
  "--consistency": "--serializable",
  "-recurse": "--prefix",
};

/** Returns the error message for an invalid command line, with advice on correcting it. */
export function usageAdvice({ command, problem }: UsageError): string {
  const name = fullName(command);
  const [unknown, word = ""] = /unknown (?:command|option) '([^'=]*)[^']*'/.exec(problem.message) ?? [];
  if (Object.hasOwn(EQUIVALENTS, word.toLowerCase()))
    return withAdvice(unknown!, `the equivalent in kv_client is ${EQUIVALENTS[word.toLowerCase()]}`, name);
  switch (problem.code) {
    case "commander.help":
      return "missing command; choose one from the list above";
    case "commander.unknownCommand":
      return withAdvice(problem.message, suggests(problem.message) ? "" : commandsOf(command), name);
    case "commander.missingArgument":
      return withAdvice(problem.message, aboutArgument(command, problem.message), name);
    case "commander.unknownOption": {
      const message = withSuggestion(command, problem);
      // If the command still lacks an argument, assume that the unknown option is an argument that starts with a dash.
      const isArgument =
        command.args.length <= command.registeredArguments.filter(({ variadic }) => !variadic).length;
      const isLikely = isArgument || !suggests(message);
      return withAdvice(message, isLikely ? aboutDashes(command) : "", name);
    }
    default:
      return usageText(problem, name);
  }
}

function withAdvice(message: string, advice: string, name: string): string {
  return usageText({ message: advice === "" ? message : `${message}; ${advice}` }, name);
}

function suggests(message: string): boolean {
  return message.includes("Did you mean");
}

function commandsOf(command: Command): string {
  const names = command
    .createHelp()
    .visibleCommands(command)
    .map((one) => one.name());
  return `the commands are ${names.join(", ")}`;
}

/** Returns the help text of the missing argument that commander's error message names. */
function aboutArgument(command: Command, message: string): string {
  return command.registeredArguments.find((one) => message.includes(`'${one.name()}'`))?.description ?? "";
}

function aboutDashes({ registeredArguments: [first] }: Command): string {
  return first?.name() === "key" ? "write -- before a key or value that begins with a dash" : "";
}

/** Returns a command's name with those of its parents, such as `kv_client member add`. */
function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}
