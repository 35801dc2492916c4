/** Makes the commands in a message select the user's cluster. Servers and libraries, which write much of the advice, do not know it. */

import { shellCommand } from "../../base/shell-command.ts";

/** The commands that advice can name, and that call a server. */
const CLUSTER_COMMANDS =
  "access (?:deny|grant|list|uri-users)|bench|cert revoke|clients|compact|du|keys|log|member|range|rollback|settings|snapshot save|status|whoami";
/** Messages have the user's own text in quotes, so this also matches quoted text, which then stays as it is. */
const QUOTED_OR_PROGRAM = new RegExp(
  String.raw`"(?:[^"\\]|\\.)*"|(?<=\s)'[^']*'|\bkv_client(?= (?:${CLUSTER_COMMANDS})\b(?!(?: \w+)? --help))`,
  "g",
);

/** Introduces a command that another user must run. It gets only `--server`, because the other flags select a certificate. */
export const FOR_ANOTHER_USER = "can allow this with: ";

/** @param flags  the options with which the user has selected the cluster */
export function withClusterFlags(message: string, flags: readonly string[]): string {
  const serverFlags = flags.filter((flag) => flag.startsWith("--server="));
  return message.replace(QUOTED_OR_PROGRAM, (text, at: number) => {
    if (text !== "kv_client") return text;
    return shellCommand([text, ...(message.endsWith(FOR_ANOTHER_USER, at) ? serverFlags : flags)]);
  });
}
