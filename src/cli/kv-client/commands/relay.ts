import { isLoopbackHost } from "../../../base/loopback-host.ts";
import { certificates } from "../../../kv/platform/certs/transport.ts";
import { formatAddress, type HostPort, parseAddress } from "../../../oncrpc/address.ts";
import { RpcTransportError } from "../../../oncrpc/errors.ts";
import type { Listener } from "../../../oncrpc/stream/listener.ts";
import { listenTcp } from "../../../oncrpc/stream/tcp-listener.ts";
import { listenUnix } from "../../../oncrpc/stream/unix-listener.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { Relay } from "../relay/relay.ts";
import { ServerHealth } from "../relay/server-health.ts";

const UNIX = "unix:";

export interface RelayOptions {
  readonly listen: string;
}

/**
 * Lets programs without TLS call the servers, with the certificate of this user, until the user stops the
 * command.
 */
export async function relay({ io, options, link }: CommandContext, { listen }: RelayOptions): Promise<void> {
  const { certs, server: servers } = options;
  if (certs === undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      "relay needs --certs, the client certificate with which it forwards requests",
    );
  if (options.preferNearest === true)
    throw new CommandFailure(
      ExitCode.USAGE,
      "relay does not support --prefer-nearest; list the nearest server first in --server",
    );
  const links = servers.map(link);
  let lastProblem = "";
  const relay = new Relay(servers, certificates(certs), {
    onFailed: (problem) => {
      if (problem !== lastProblem) void io.stderr.write(`kv_client: no server can be reached: ${problem}\n`);
      lastProblem = problem;
    },
  });
  const listener = await listenAt(listen, relay);
  const { address } = listener;
  const where = typeof address === "string" ? UNIX + address : formatAddress(address.host, address.port);
  const stopped = new AbortController();
  try {
    await io.stdout.write(`listening on ${where}\n`);
    await io.orInterrupted(new ServerHealth(links, relay).follow(stopped.signal));
  } finally {
    stopped.abort();
    listener.close();
    relay.close();
  }
}

async function listenAt(place: string, { accept }: Relay): Promise<Listener<string | HostPort>> {
  try {
    if (place.startsWith(UNIX)) return await listenUnix(place.slice(UNIX.length), accept);
    const { host, port } = parseAddress(place);
    if (!isLoopbackHost(host))
      throw new CommandFailure(
        ExitCode.USAGE,
        `--listen=${place} can be reached from outside, so anyone on the network could use your certificate; use localhost:PORT or unix:FILE`,
      );
    return await listenTcp({ host: host === "localhost" ? "127.0.0.1" : host, port }, accept);
  } catch (error) {
    if (error instanceof RpcTransportError) throw new CommandFailure(ExitCode.USAGE, error.message);
    if (error instanceof RangeError || (error as Error).name === "RpcAddressError")
      throw new CommandFailure(ExitCode.USAGE, `--listen: ${(error as Error).message}`);
    throw error;
  }
}
