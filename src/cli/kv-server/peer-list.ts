import { memberAddress } from "../../kv/native/members/address.ts";
import type { PeerList } from "../../kv/native/members/cluster-search.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { RpcAddressError } from "../../oncrpc/index.ts";

type Flag = "--peers" | "--join";

/** The longest flag value that an error message quotes. */
const TEXT_SHOWN_MAX = 255;

/**
 * Reads `localhost:9002,localhost:9003` or `2@localhost:9002,3@localhost:9003`.
 * @throws KvServerError `USAGE`
 */
export function parsePeerList(text: string): PeerList {
  const items = text.split(",").map((item) => item.trim());
  if (text.trim() === "") return { addresses: [], ids: new Map() };
  const named = items.filter((item) => item.includes("@")).length;
  if (named !== 0 && named !== items.length) {
    throw new KvServerError(
      "USAGE",
      `--peers=${text}: give an id (2@host:port) either for every server or for none`,
    );
  }
  const peers = items.map((item) => (named === 0 ? item : item.slice(item.indexOf("@") + 1)));
  const addresses = peers.map((peer) => checkAddress(peer, text));
  requireDistinct(addresses, text);
  if (named === 0) return { addresses, ids: new Map() };
  const ids = items.map((item) => parseId(item.slice(0, item.indexOf("@")), text));
  requireDistinct(
    ids.map((id) => `id ${id}`),
    text,
  );
  return { addresses, ids: new Map(addresses.map((address, i) => [address, ids[i]!])) };
}

/**
 * Parses the value of `--join`, such as `localhost:9001,localhost:9002`: some or all of the members of a cluster.
 * @throws KvServerError `USAGE`
 */
export function parseJoinList(text: string): readonly string[] {
  const addresses = text.split(",").map((item) => checkAddress(item.trim(), text, "--join"));
  requireDistinct(addresses, text, "--join");
  return addresses;
}

function parseId(id: string, text: string): number {
  if (/^[1-9][0-9]{0,8}$/.test(id)) return Number(id);
  throw new KvServerError("USAGE", `--peers=${text}: "${id}" is not a server id (1, 2, 3, …)`);
}

function checkAddress(item: string, text: string, flag: Flag = "--peers"): string {
  try {
    return memberAddress(item);
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    const given = text.length > TEXT_SHOWN_MAX ? flag : `${flag}=${text}`;
    throw new KvServerError("USAGE", `${given}: ${error.message}`);
  }
}

function requireDistinct(items: readonly string[], text: string, flag: Flag = "--peers"): void {
  const twice = items.find((item, i) => items.indexOf(item) !== i);
  if (twice !== undefined) throw new KvServerError("USAGE", `${flag}=${text}: ${twice} is listed twice`);
}
