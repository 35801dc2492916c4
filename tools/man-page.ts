/** kv_client(1) and kv_server(1), made from what `--help` prints. */

import type { EventEmitter } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { SOFTWARE } from "../src/base/version.ts";
import { processIo } from "../src/cli/kv-client/command-io.ts";
import { buildProgram } from "../src/cli/kv-client/program.ts";
import { buildServerProgram } from "../src/cli/kv-server/program.ts";
import { ROOT } from "./manifest.ts";

function roff(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("'", "\\(aq")
    .replace(/^\./gm, "\\&.")
    .replace(/[^\0-\x7f]/g, (one) => `\\[u${one.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}]`);
}

function terms(command: Command): string[] {
  const help = command.createHelp();
  const options = help
    .visibleOptions(command)
    .filter(({ long }) => long !== "--help" || command.parent === null);
  return [
    ...help.visibleArguments(command).map((one) => [one.name(), help.argumentDescription(one)] as const),
    ...options.map((one) => [one.flags, help.optionDescription(one)] as const),
  ].flatMap(([term, text]) => (text === "" ? [] : [".TP", `\\fB${roff(term)}\\fR`, roff(text)]));
}

/** What the help has after the options, as it is laid out there. */
function afterword(command: Command): string[] {
  let text = "";
  const write = (more: string): void => {
    text += more;
  };
  (command as unknown as EventEmitter).emit("afterHelp", { write, command });
  return text === "" ? [] : [".PP", ".nf", roff(text.trim()), ".fi"];
}

function sections(parent: Command): string[] {
  const help = parent.createHelp();
  return help
    .visibleCommands(parent)
    .filter((command) => command.name() !== "help")
    .flatMap((command) => [
      `.SS ${roff(help.commandUsage(command))}`,
      roff(command.description()),
      ...terms(command),
      ...afterword(command),
      ...sections(command),
    ]);
}

function manPage(program: Command, related: Command): string {
  return [
    `.TH ${program.name().toUpperCase()} 1 "" "${SOFTWARE}"`,
    ".nh",
    ".ad l",
    ".SH NAME",
    `${program.name()} \\- ${roff(program.description())}`,
    ".SH SYNOPSIS",
    roff(program.createHelp().commandUsage(program)),
    ".SH OPTIONS",
    ...terms(program),
    ...(program.commands.length === 0 ? [] : [".SH COMMANDS", ...sections(program)]),
    ".SH EXAMPLES AND EXIT STATUS",
    ...afterword(program).slice(1),
    ".SH SEE ALSO",
    `.BR ${related.name()} (1)`,
    "",
  ].join("\n");
}

export function writeManPages(): void {
  const client = buildProgram({ io: processIo() });
  const server = buildServerProgram(async () => {});
  const directory = join(ROOT, "man", "man1");
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "kv_client.1"), manPage(client, server));
  writeFileSync(join(directory, "kv_server.1"), manPage(server, client));
}
