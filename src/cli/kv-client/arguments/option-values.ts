import { InvalidArgumentError } from "commander";
import { durationText, parseDuration } from "../../../base/duration.ts";
import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS } from "../../../kv/gen/kv.ts";
import { parseAddress } from "../../../oncrpc/address.ts";
import { UNIX_ADDRESS } from "../command-context.ts";

export { integerParser } from "../../command-line.ts";

/*
 * Parsers for the values of options. The user sees their errors after the name of the option.
 */

/** Parses comma-separated server addresses. If the option is given more than once, the lists are joined. */
export function parseServers(text: string, before: readonly string[] | undefined): string[] {
  const addresses = text
    .split(",")
    .map((address) => address.trim())
    .filter((address) => address !== "");
  if (addresses.length === 0) throw new InvalidArgumentError("Name a server, as in localhost:9001.");
  for (const address of addresses) {
    if (/\s/.test(address))
      throw new InvalidArgumentError("Write commas between the servers, without spaces.");
    try {
      if (parseAddress(address).port === 0)
        throw new RangeError(`address "${address}": port 0 cannot be reached`);
    } catch (error) {
      throw new InvalidArgumentError(`${(error as Error).message}.`);
    }
  }
  return [...(before ?? []), ...addresses];
}

/** Parses `--server`: a list of addresses, or a relay's socket as `unix:FILE`. */
export function parseServersOrRelay(text: string, before: readonly string[] | undefined): string[] {
  const servers = UNIX_ADDRESS.test(text) ? [...(before ?? []), text] : parseServers(text, before);
  const distinct = [...new Set(servers)];
  if (!servers.some((server) => UNIX_ADDRESS.test(server))) return servers;
  if (distinct.length === 1) return distinct;
  throw new InvalidArgumentError("A relay's socket cannot be combined with other servers.");
}

/** Parses exactly one `host:port` address. */
export function parseServer(text: string): string {
  const [address, ...more] = parseServers(text, undefined);
  if (more.length > 0) throw new InvalidArgumentError("Name one server.");
  return address!;
}

/** Parses a lease id, as `lease grant` prints it. */
export function parseLease(text: string): string {
  if (/^[0-9a-f]{16}$/i.test(text) && !/^0+$/.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError("A lease ID has 16 hex digits, as printed by lease grant.");
}

/** A parser of times such as `500ms`, `1.5s` or `1h30m`, to milliseconds. A number without a unit is seconds. */
export function durationParser(minMs: number, maxMs: number): (text: string) => number {
  return (text) => {
    const ms = parseDuration(/^[\d.]+$/.test(text) ? `${text}s` : text) ?? Number.NaN;
    if (ms >= minMs && ms <= maxMs) return ms;
    throw new InvalidArgumentError(
      `Write a time such as 500ms or 5s, from ${durationText(minMs)} to ${durationText(maxMs)}.`,
    );
  };
}

export const OUTSIDE_COUNTER_RANGE: string = `outside the range of a counter, which is ±${Number.MAX_SAFE_INTEGER}`;

/** Parses an integer, which may be negative. */
export function parseNumber(text: string): number {
  const number = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw new InvalidArgumentError(
    Number.isNaN(number) ? "Write a whole number, such as 1 or -5." : `It is ${OUTSIDE_COUNTER_RANGE}.`,
  );
}

export const parseTtl: (text: string) => number = durationParser(KV_LEASE_MIN_MS, KV_LEASE_MAX_MS);

/** Collects the values of a repeatable option into an array. */
export function collectValues(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}
