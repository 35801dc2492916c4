import type { Command, Option } from "commander";
import { Deadline } from "../../../kv/platform/deadline.ts";
import { backgroundClock } from "../../../kv/platform/process-clock.ts";
import { longFlagsOf } from "../../ignored-arguments.ts";
import { SUGGESTION_TIMEOUT_MS } from "../../policy.ts";
import type { RunAgain } from "../command-context.ts";
import type { Output, ProcessIo } from "../command-io.ts";

/** The completions of the last word, or "files" if the shell should complete file names itself. */
export type Suggestions = readonly string[] | "files";

const KEYS_MAX = 500;
/** The number of revisions whose authors are offered for `log --user`. */
const RECENT_REVISIONS = 200;
const KEYS = ["key", "keys", "prefix", "start", "end", "source", "target", "name", "words"];
const FILES = ["file", "directory", "path", "command"];
/** The options that select the cluster. They are passed to the commands that fetch suggestions. */
const PASSED_ON = ["--server", "--certs", "--context"];

/**
 * Completes the last word of a command line. Keys and member ids are fetched by running `ls` and `member list` against
 * the servers that the line names.
 */
export async function suggest(
  program: Command,
  words: readonly string[],
  again: RunAgain,
): Promise<Suggestions> {
  const { command, position, awaited, hasDashes, passedOn } = completionState(program, words.slice(0, -1));
  const last = words.at(-1) ?? "";
  const [, head = "", flag = ""] = (!hasDashes && /^((--[^=]+)=)/.exec(last)) || [];
  const option = awaited ?? optionsOf(command).find((one) => longFlagsOf(one).includes(flag));
  const begun = last.slice(head.length);
  const argument = command.registeredArguments.find(
    (one, at) => at === position || (one.variadic && at < position),
  );
  const what = option === undefined ? argument?.name() : /<(.*)>/.exec(option.flags)?.[1];
  const ask = (...asked: string[]): Promise<Record<string, unknown>> =>
    runForJson(again, [...passedOn, ...asked]);
  const find = async (): Promise<Suggestions> => {
    const help = command.createHelp();
    if (option === undefined && begun.startsWith("-") && !hasDashes)
      return optionsOf(command).flatMap((one) => (one.hidden ? [] : longFlagsOf(one)));
    if (option === undefined && command.commands.length > 0)
      return help.visibleCommands(command).map((one) => one.name());
    const choices = (option ?? argument)?.argChoices;
    if (choices !== undefined || what === undefined) return choices ?? [];
    if (FILES.includes(what) || (what === "words" && hasDashes)) return "files";
    if (what === "context") return Object.keys((await ask("context", "list"))["contexts"] ?? {});
    if (what === "id" && [option?.name(), command.parent?.name()].includes("lease"))
      return fields((await ask("lease", "list"))["leases"], "id");
    if (what === "id") return fields(await ask("member", "list"), "server");
    if (what === "user") {
      const { entries } = await ask("log", "--serializable", `--limit=${RECENT_REVISIONS}`);
      return [...new Set(fields(entries, "author"))];
    }
    if (!KEYS.includes(what) || words.includes("--hex")) return [];
    const { keys } = await ask("ls", "--serializable", `--limit=${KEYS_MAX}`, "--", begun);
    const found = [...fields(keys, "key"), ...fields(keys, "level")];
    // If the list is truncated, add the typed text, or the shell would insert a prefix that only these keys share.
    return found.length === KEYS_MAX ? [...found, begun] : found;
  };
  const found = await find();
  if (found === "files") return found;
  return found.filter((text) => text.startsWith(begun) && !/\p{Cc}/u.test(text)).map((text) => head + text);
}

/** The result of parsing the words before the cursor. */
interface CompletionState {
  command: Command;
  /** The number of positional arguments that the command has so far. */
  position: number;
  /** The option whose value comes next. */
  awaited: Option | undefined;
  hasDashes: boolean;
  readonly passedOn: string[];
}

export function completionState(program: Command, words: readonly string[]): CompletionState {
  const state: CompletionState = {
    command: program,
    position: 0,
    awaited: undefined,
    hasDashes: false,
    passedOn: [],
  };
  for (const word of words) {
    const { command, awaited, hasDashes } = state;
    state.awaited = undefined;
    if (PASSED_ON.includes(awaited?.long ?? word.split("=")[0]!) && !hasDashes)
      state.passedOn.push(word.replace(/^~(?=\/)/, process.env["HOME"] ?? "~"));
    if (awaited !== undefined || (word === "help" && command === program)) continue;
    const inner = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    if (word === "--") state.hasDashes = true;
    else if (word.startsWith("-") && !hasDashes)
      state.awaited = optionsOf(command).find(
        ({ long, short, required }) => required && (word === long || word === short),
      );
    else if (inner !== undefined) state.command = inner;
    else state.position += 1;
  }
  if (PASSED_ON.includes(state.awaited?.long ?? "")) state.passedOn.pop();
  return state;
}

function optionsOf(command: Command): Option[] {
  return [...command.options, ...(command.parent === null ? [] : optionsOf(command.parent))];
}

function fields(list: unknown, name: string): string[] {
  return Array.isArray(list)
    ? list.flatMap((item) => ((item[name] ?? null) === null ? [] : String(item[name])))
    : [];
}

/** Runs a `kv_client` command and parses its JSON output. Returns an empty object if it fails or times out. */
async function runForJson(again: RunAgain, words: readonly string[]): Promise<Record<string, unknown>> {
  let text = "";
  const output = (write: (data: string | Uint8Array) => void): Output => ({
    isTerminal: false,
    write: async (data) => write(data),
  });
  const io: ProcessIo = {
    stdout: output((data) => {
      text += data;
    }),
    stderr: output(() => {}),
    stdin: async function* () {},
    orInterrupted: (wait) => wait,
  };
  const running = again([`--timeout=${SUGGESTION_TIMEOUT_MS}ms`, "--output=json", ...words], { io });
  const deadline = new Deadline(backgroundClock, SUGGESTION_TIMEOUT_MS);
  return (await deadline.race(running)) === 0 ? JSON.parse(text) : {};
}
