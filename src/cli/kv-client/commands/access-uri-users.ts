import { askIdentity } from "../../../kv/client/admin/identity.ts";
import { KvUnavailableError } from "../../../kv/client/errors.ts";
import { URI_USERS } from "../../../kv/protocol/uri-users.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";

/** Runs `access uri-users`: shows or changes whether the URI in a certificate names its user. */
export async function accessUriUsers(context: CommandContext, state: string | undefined): Promise<void> {
  if (state !== undefined && state !== "on" && state !== "off")
    throw new CommandFailure(ExitCode.USAGE, `expected on or off; got "${state}"`);
  const kv = context.connect();
  const wasOn = (await askIdentity(kv))?.uriUsers === true;
  const isOn = state === undefined ? wasOn : state === "on";
  if (isOn && !wasOn) {
    await requireUpgraded(context);
    await kv.access.change({ granted: [URI_USERS] });
  } else if (wasOn && !isOn) {
    await kv.access.change({ revoked: [URI_USERS] });
  }
  const text = await render(context.options.output, {
    simple: () => `${isOn ? "on" : "off"}\n`,
    json: () => ({ uriUsers: isOn }),
  });
  await context.io.stdout.write(text);
}

/**
 * Rejects if a server in `--server` is too old. A cluster also checks its own members, but gateways do not know of each
 * other.
 */
async function requireUpgraded({ options, connect }: CommandContext): Promise<void> {
  const isOld = async (address: string): Promise<boolean> => {
    try {
      return (await askIdentity(connect([address]))) === undefined;
    } catch (error) {
      // A server that is down can do no harm. If it returns with an older release, it serves no keys.
      if (error instanceof KvUnavailableError) return false;
      throw error;
    }
  };
  const verdicts = await Promise.all(options.server.map(isOld));
  const old = options.server.filter((_, at) => verdicts[at]);
  if (old.length > 0)
    throw new CommandFailure(
      ExitCode.REFUSED,
      `URI users need release 1.1 or later on all servers; upgrade ${old.join(", ")} first`,
    );
}
