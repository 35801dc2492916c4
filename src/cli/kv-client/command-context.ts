import {
  type ClientWorld,
  realWorld,
  type ServerLink,
  type TransportFactory,
} from "../../kv/client/client-world.ts";
import { KvClient } from "../../kv/client/kv-client.ts";
import type { OnOutage } from "../../kv/client/outages.ts";
import { parseAddress } from "../../oncrpc/address.ts";
import { tcpTransport } from "../../oncrpc/stream/tcp-stream.ts";
import type { CommandIo } from "./command-io.ts";
import { durationText } from "./option-values.ts";
import type { OutputFormat } from "./output-format.ts";
import { SilenceNote } from "./silence-note.ts";

/** The options that every command has. */
export interface GlobalOptions {
  /** `host:port` each */
  readonly server: readonly string[];
  readonly timeout: number;
  /** The time-out where the user has named one: then it also ends what would otherwise outlast an outage. */
  readonly limit: { readonly timeoutMs?: number };
  readonly output: OutputFormat;
  readonly hex: boolean;
  /** The directory of the certificates; undefined: calls go in plain text. */
  readonly certs?: string;
}

/** What a command works with. */
export interface CommandContext {
  readonly io: CommandIo;
  readonly options: GlobalOptions;
  /** A client of the servers that the user named, or of others. It is closed when the command has ended. */
  connect(servers?: readonly string[]): KvClient;
  /** A connection to one server, without retries or failover. It is closed when the command has ended. */
  link(address: string): ServerLink;
  /** Tells the user something beside the result, on standard error; with `--output json` as an object. */
  note(text: string): Promise<void>;
}

/**
 * Makes the action of a command from a function of its file. That is called with the context, and then with what
 * commander passes: the arguments, the options and the command.
 */
export type Runner = <Name extends string>(
  code: () => Promise<Record<NoInfer<Name>, (context: CommandContext, ...args: never[]) => Promise<void>>>,
  name: Name,
) => (...args: unknown[]) => Promise<void>;

/** Runs a command, and closes its clients however it ends. */
export async function runCommand(
  io: CommandIo,
  options: GlobalOptions,
  transport: TransportFactory | undefined,
  command: (context: CommandContext) => Promise<void>,
): Promise<void> {
  const { certs } = options;
  // TLS is loaded only where it is wanted.
  const tls = certs === undefined ? undefined : await import("../../kv/certs/transport.ts");
  let world: ClientWorld | undefined;
  const clients: (KvClient | ServerLink)[] = [];
  const note = (text: string): Promise<void> =>
    io.stderr.write(
      options.output === "json" ? `${JSON.stringify({ note: text })}\n` : `kv_client: ${text}\n`,
    );
  const silence = new SilenceNote((why) => {
    void note(`${why}; trying for ${durationText(options.timeout)} in all`);
  });
  const onOutage: OnOutage = (error) =>
    void note(error === undefined ? "the servers answer again" : `${error.message}; waiting for the servers`);
  const sharedWorld = (): ClientWorld => {
    world ??= silence.in(realWorld(transport ?? tls?.certificates(certs!) ?? tcpTransport));
    return world;
  };
  const link = (address: string): ServerLink => {
    const client = sharedWorld().link(parseAddress(address), () => {});
    clients.push(client);
    return client;
  };
  const connect = (servers: readonly string[] = options.server): KvClient => {
    const client = new KvClient({ servers, timeoutMs: options.timeout, onOutage, world: sharedWorld() });
    clients.push(client);
    return client;
  };
  try {
    await command({ io, options, connect, link, note });
  } finally {
    silence.end();
    for (const client of clients) client.close();
  }
}
