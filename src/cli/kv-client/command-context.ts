import type { Command } from "commander";
import { durationText } from "../../base/duration.ts";
import { Endpoint } from "../../kv/client/calls/endpoint.ts";
import type { OnOutage } from "../../kv/client/calls/outages.ts";
import {
  type ClientWorld,
  realWorld,
  type ServerLink,
  type TransportFactory,
} from "../../kv/client/client-world.ts";
import { UNIX_ADDRESS } from "../../kv/client/environment.ts";
import { KvClient } from "../../kv/client/kv-client.ts";
import { parseAddress } from "../../oncrpc/address.ts";
import { tcpTransport } from "../../oncrpc/stream/tcp-stream.ts";
import { withClusterFlags } from "./advice.ts";
import { type CommandIo, commandIo, type ProcessIo } from "./command-io.ts";
import { DEFAULT_DEADLINE } from "./default-deadline.ts";
import { SilenceNote } from "./silence-note.ts";

export const OUTPUT_FORMATS = ["simple", "json", "table"] as const;
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

export { UNIX_ADDRESS };

/** The options that every command has. */
export interface GlobalOptions {
  /** The servers' addresses, each as `host:port`, or a relay's socket as `unix:FILE`. */
  readonly server: readonly string[];
  readonly preferNearest?: boolean;
  readonly timeout: number;
  /**
   * Holds `--timeout` only if the user gave it. It then also ends operations, such as watches, that would otherwise
   * wait out an outage.
   */
  readonly limit: { readonly timeoutMs?: number };
  readonly output: OutputFormat;
  readonly hex: boolean;
  /** The directory of the TLS certificates, or undefined to connect without TLS. */
  readonly certs?: string;
  /** The name of the saved context (see `kv_client context`) that supplied the options. */
  readonly context?: string;
  /** The output format of the current context, if that context is in use. */
  readonly contextOutput?: OutputFormat;
  /** The options that advice must repeat, so that its command reaches the same cluster. */
  readonly clusterFlags: readonly string[];
  /** Why the cluster is unknown. Only commands that call a server fail with this error. */
  readonly clusterError?: Error;
}

/** The streams and connections that a command line runs with. Tests and `kv_client shell` supply their own. */
export interface ClientEnvironment {
  readonly io: ProcessIo;
  readonly transport?: TransportFactory;
  readonly session?: Session;
}

/** The state that all commands of one `kv_client shell` share. */
export interface Session {
  /** The parsed command line that started the shell. Its options apply to every command in the shell. */
  readonly program: Command;
  /** The open clients, keyed by their connection options. Commands reuse them and leave them open. */
  readonly clients: Map<string, KvClient>;
}

/** Runs another command line, and resolves with its exit code. */
export type RunAgain = (
  words: readonly string[],
  overrides: { readonly io: Partial<ProcessIo>; readonly session?: Session },
) => Promise<number>;

/** A link to one server, without retries or failover. It moves to a renewed certificate. */
type CommandLink = Pick<ServerLink, "call" | "roundTripMs">;

/** The streams, global options and connections that every command handler receives. */
export interface CommandContext {
  readonly io: CommandIo;
  readonly options: GlobalOptions;
  /** Returns a client for `servers`, by default those of `--server`. It is closed automatically after use. */
  connect(servers?: readonly string[]): KvClient;
  /** Returns a link that is closed when the command has ended. */
  link(address: string): CommandLink;
  /** Prints a remark on standard error. With `--output json`, it is printed as a JSON object. */
  note(text: string): Promise<void>;
  readonly again: RunAgain;
  /** The shell in which the command was entered, if any. */
  readonly session: Session | undefined;
}

/** The function that does a command's work. It takes the context, the arguments, the options and the command. */
type Handler<Args extends unknown[], Options> = (
  context: CommandContext,
  ...args: [...Args, Options, Command]
) => Promise<void>;

/** The names of the options that a handler reads. */
type OptionNames<Action, Args extends unknown[]> = Action extends (
  context: never,
  ...args: infer Taken
) => unknown
  ? keyof Taken[Args["length"]]
  : never;

/** A handler that fits the values that commander passes, and reads no option that is not declared. */
type CheckedHandler<Action, Passed> = Passed extends [...infer Args, infer Options, unknown]
  ? OptionNames<Action, Args> extends keyof Options
    ? Handler<Args, Options>
    : { readonly undeclaredOption: Exclude<OptionNames<Action, Args>, keyof Options> }
  : never;

/** Creates a command's action, which loads a module and calls the handler that it exports as `name`. */
export type Runner = <Module, Name extends keyof Module, Passed extends unknown[]>(
  load: () => Promise<Module & NoInfer<Record<Name, CheckedHandler<Module[Name], Passed>>>>,
  name: Name,
) => (...passed: Passed) => Promise<void>;

function retryText({ timeout, limit }: GlobalOptions): string {
  const extension = limit.timeoutMs === undefined ? ", or longer if DNS or the network is slow" : "";
  return `retrying for up to ${durationText(timeout)}${extension}`;
}

/** Runs a command, and closes its clients however it ends. */
export async function runCommand(
  environment: ClientEnvironment,
  options: GlobalOptions,
  again: RunAgain,
  command: (context: CommandContext) => Promise<void>,
): Promise<void> {
  const { transport, session } = environment;
  const io = commandIo(environment.io);
  const { certs, preferNearest } = options;
  const isRelay = UNIX_ADDRESS.test(options.server[0]!);
  // The TLS code is loaded only when needed. A connection to a relay needs none: the relay has the certificate.
  const tls =
    certs === undefined || isRelay ? undefined : await import("../../kv/platform/certs/transport.ts");
  const plain = isRelay ? await relayTransport(options.server[0]!) : tcpTransport;
  const callPolicy = {
    isPlain: (transport ?? tls ?? plain) === tcpTransport,
    deadline: options.limit.timeoutMs === undefined ? DEFAULT_DEADLINE : undefined,
  };
  let world: ClientWorld | undefined;
  const clients: (KvClient | Endpoint)[] = [];
  const note = (text: string): Promise<void> => io.stderr.write(noteLine(text, options));
  const silence = new SilenceNote((why) => void note(`${why}; ${retryText(options)}`));
  const onOutage: OnOutage = (error) =>
    void note(
      error === undefined ? "the servers are reachable again" : `${error.message}; waiting for the servers`,
    );
  const sharedWorld = (): ClientWorld => {
    if (options.clusterError !== undefined) throw options.clusterError;
    const warn = (text: string): void => void note(`warning: ${text}`);
    world ??= silence.in(realWorld(transport ?? tls?.watchedCertificates(certs!, warn) ?? plain));
    return world;
  };
  const link = (address: string): CommandLink => {
    const endpoint = new Endpoint(parseAddress(addressOf(address)), sharedWorld());
    clients.push(endpoint);
    return linkThrough(endpoint);
  };
  const connect = (places: readonly string[] = options.server): KvClient => {
    const servers = places.map(addressOf);
    const name = JSON.stringify([
      servers,
      options.server,
      certs,
      options.timeout,
      options.limit,
      preferNearest,
    ]);
    const client =
      session?.clients.get(name) ??
      new KvClient({
        servers,
        preferNearest,
        timeoutMs: options.timeout,
        onOutage,
        callPolicy,
        world: sharedWorld(),
      });
    if (session === undefined) clients.push(client);
    else session.clients.set(name, client);
    return client;
  };
  try {
    await command({ io, options, connect, link, note, again, session });
  } finally {
    silence.end();
    for (const client of clients) client.close();
  }
}

/** Replaces a relay's socket with the placeholder that `relayTransport` knows. */
function addressOf(place: string): string {
  return UNIX_ADDRESS.test(place) ? "relay:1" : place;
}

/** Returns a link that sends each call over the endpoint's current connection. */
function linkThrough(endpoint: Endpoint): CommandLink {
  return {
    call: (procedure, args, options) => endpoint.rpc.call(procedure, args, options),
    get roundTripMs() {
      return endpoint.roundTripMs;
    },
  };
}

/**
 * Returns a transport factory that maps the placeholder host `relay` to the Unix socket `place`, and otherwise uses
 * TCP.
 */
async function relayTransport(place: string): Promise<TransportFactory> {
  const { unixTransport } = await import("../../oncrpc/stream/unix-stream.ts");
  const toRelay = unixTransport(place.replace(UNIX_ADDRESS, ""));
  return (server) => (server.host === "relay" ? toRelay : tcpTransport(server));
}

/** Formats a note for standard error. */
function noteLine(text: string, options: Partial<GlobalOptions>): string {
  if (options.output === "json") return `${JSON.stringify({ note: text })}\n`;
  return `kv_client: ${withClusterFlags(text, options.clusterFlags ?? [])}\n`;
}
