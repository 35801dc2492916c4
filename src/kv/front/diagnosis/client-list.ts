/** Combines the servers' answers to KV_CLIENTS, for `kv_client clients` and the status page. */
import { RpcDeniedError, RpcError } from "../../../oncrpc/errors.ts";
import { failureOfError } from "../../client/calls/try-failure.ts";
import { type KvClientsOk, type KvClientsRes, type KvClientUse, KvStatus } from "../../gen/kv.ts";
import { clientKey, sumByClient } from "../../protocol/client-use.ts";
import type { MemberView } from "./cluster-view.ts";

export interface ListedClient extends KvClientUse {
  /** The addresses of the servers that list the client. */
  readonly servers: readonly string[];
}

/** A server whose clients are not known. */
export interface UnknownServer {
  readonly address: string;
  readonly reason: string;
  readonly isDenied: boolean;
}

/** The clients of a cluster. Its strings are untrusted, so they must be displayed literally. */
export interface ClientList {
  /** The sums over all servers that have answered, busiest first. */
  readonly clients: readonly ListedClient[];
  /** The number of less busy entries that the servers have left out. */
  readonly omitted: number;
  readonly unknown: readonly UnknownServer[];
}

type Ask = (address: string) => Promise<KvClientsRes>;
type Answer = (KvClientsOk & { readonly address: string }) | UnknownServer;

/** @param ask  calls KV_CLIENTS at an address */
export async function listClients(views: readonly MemberView[], ask: Ask): Promise<ClientList> {
  const answers = await Promise.all(views.map((view) => answerOf(view, ask)));
  const known = answers.filter((answer) => "clients" in answer);
  const listings = known.map(({ address, clients }) => ({ address, keys: new Set(clients.map(clientKey)) }));
  const serversOf = (key: string): string[] =>
    listings.filter(({ keys }) => keys.has(key)).map(({ address }) => address);
  const sums = sumByClient(known.flatMap(({ clients }) => clients));
  return {
    clients: sums.map((client) => ({ ...client, servers: serversOf(clientKey(client)) })),
    omitted: known.reduce((sum, { omitted }) => sum + omitted, 0),
    unknown: answers.filter((answer) => "reason" in answer),
  };
}

async function answerOf({ seat, report }: MemberView, ask: Ask): Promise<Answer> {
  const { address } = seat ?? report;
  const unknown = (reason: string, isDenied = false): UnknownServer => ({ address, reason, isDenied });
  if (!report.up) return unknown(report.reason);
  try {
    let response = await ask(report.address);
    // A load balancer can choose another server than before, whose clients would then count twice.
    if (response.header.server !== report.header.server) response = await ask(address);
    const { result } = response;
    return result.status === KvStatus.KV_OK ? { address, ...result.ok } : unknown(result.message);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (error instanceof RpcDeniedError)
      return unknown("listing clients requires the admin permission", true);
    return unknown(failureOfError(error).reason);
  }
}
