import { mkdir } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Command } from "commander";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { withFileLock } from "../../file-lock.ts";
import { replaceFile } from "../../replace-file.ts";
import { hasJobServers, hasOwnContextsFile } from "../arguments/cluster-variables.ts";
import {
  absoluteServer,
  type Configuration,
  configurationFile,
  contextNamed,
  readConfiguration,
} from "../arguments/contexts.ts";
import { switchContext } from "../arguments/global-options.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";

export async function contextSet(
  context: CommandContext,
  name: string,
  _options: object,
  command: Command,
): Promise<void> {
  if (!/^[\p{L}\p{N}][\p{L}\p{N}_.@-]*$/u.test(name))
    throw new CommandFailure(
      ExitCode.USAGE,
      `invalid context name "${name}": start with a letter or digit, and use only letters, digits and _ . @ -`,
    );
  const { options } = context;
  const isTyped = (option: string): boolean => command.getOptionValueSourceWithGlobals(option) === "cli";
  const saved = await update(context, ({ current, contexts }) => {
    const before = contexts.get(name);
    const server = isTyped("server") ? options.server.map(absoluteServer) : before?.server;
    if (server === undefined)
      throw new CommandFailure(ExitCode.USAGE, `the new context "${name}" needs --server`);
    const certs = isTyped("certs") ? (options.certs ? resolve(options.certs) : undefined) : before?.certs;
    const output = isTyped("output") ? options.output : before?.output;
    return { current, contexts: new Map(contexts).set(name, { server, certs, output }) };
  });
  const shell = context.session?.program;
  if (shell?.getOptionValue("context") === name) switchContext(shell, name, contextNamed(saved, name));
  if (saved.current !== name)
    await context.note(`to make this the current context, run: kv_client context use ${name}`);
}

export async function contextUse(context: CommandContext, name: string): Promise<void> {
  const chosen = contextNamed(readConfiguration(), name);
  const shell = context.session?.program;
  const isPinnedByJob = shell === undefined && hasJobServers() && !hasOwnContextsFile();
  if (isPinnedByJob && chosen.server.join(",") !== process.env["SUNDIAL_SERVERS"])
    throw new CommandFailure(
      ExitCode.USAGE,
      `context use cannot change the cluster of a running job; use --context ${name}, or set SUNDIAL_CONTEXT=${name}`,
    );
  await update(context, (configuration) => {
    // Check again under the file lock that the context exists, because another command may have removed it.
    contextNamed(configuration, name);
    return { ...configuration, current: name };
  });
  if (shell !== undefined) return switchContext(shell, name, chosen);
  for (const variable of hasJobServers() ? ["SUNDIAL_CONTEXT"] : ["SUNDIAL_SERVERS", "SUNDIAL_CONTEXT"])
    if (process.env[variable])
      await context.note(`${variable} is set and overrides the current context; unset it to use ${name}`);
}

export async function contextRemove(context: CommandContext, name: string): Promise<void> {
  await update(context, (configuration) => {
    contextNamed(configuration, name);
    const contexts = new Map([...configuration.contexts].filter(([other]) => other !== name));
    return {
      current: configuration.current === name ? undefined : configuration.current,
      contexts,
    };
  });
}

export async function contextList({ io, options }: CommandContext): Promise<void> {
  const { current, contexts } = readConfiguration();
  const text = await render(options.output, {
    json: () => ({ current, contexts: Object.fromEntries(contexts) }),
    table: () => ({
      titles: ["", "CONTEXT", "SERVERS", "CERTS", "OUTPUT"],
      rows: [...contexts].map(([name, { server, certs = "", output = "" }]) => [
        name === current ? "*" : "",
        name,
        server.join(","),
        certs,
        output,
      ]),
    }),
  });
  await io.stdout.write(text);
}

/** Changes the contexts file under a lock, and returns its new contents. */
async function update(
  { io, options }: CommandContext,
  change: (configuration: Configuration) => Configuration,
): Promise<Configuration> {
  const file = configurationFile();
  // An error is ignored here, because locking the file then fails too, and reports the cause.
  await mkdir(dirname(file), { recursive: true }).catch(() => {});
  const saved = await withFileLock(file, async () => {
    const { current, contexts } = change(readConfiguration());
    const text = JSON.stringify({ current, contexts: Object.fromEntries(contexts) }, null, 2);
    await replaceFile(file, (write) => write(Buffer.from(`${text}\n`)));
    return { current, contexts };
  });
  await io.stdout.write(options.output === "json" ? '{"status":"OK"}\n' : "OK\n");
  return saved;
}
