import type { CommandContext } from "../command-context.ts";
import { formatData } from "../data-text.ts";
import { rightsJson, rightsTable } from "../output/right-views.ts";
import { renderTable } from "../output/table.ts";

export async function whoami({ io, options, connect }: CommandContext): Promise<void> {
  const { names, unrestricted, rights } = await connect().access.whoami();
  if (options.output === "json")
    return io.stdout.write(
      `${JSON.stringify({ names, unrestricted, rights: rightsJson(rights, options.hex) })}\n`,
    );
  const who =
    names.length === 0 ? "nobody: there is no certificate" : formatData(Buffer.from(names.join(", ")), false);
  const none = unrestricted ? "may do everything: the cluster has no rights yet\n" : "has no rights\n";
  await io.stdout.write(`${who}\n${rights.length === 0 ? none : renderTable(rightsTable(rights))}`);
}
