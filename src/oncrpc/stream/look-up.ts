import type { LookupAddress, LookupOptions } from "node:dns";
import type { LookupFunction } from "node:net";
import { errnoOf } from "../../base/system-error.ts";
import { DNS_PATIENCE_MS, DNS_REUSE_MS, DNS_SLOW_MS } from "../policy.ts";

/** The maximum number of cached host names, more than a program normally uses. The least recently used is evicted. */
const NAMES_MAX = 1_000;

type Resolve = (
  host: string,
  options: LookupOptions & { readonly all: true },
  callback: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void;

interface Name {
  /** The lookup in progress. */
  asking: Promise<LookupAddress[]> | undefined;
  /** The addresses from the last successful lookup. */
  known: LookupAddress[] | undefined;
  /** The result of the last slow lookup, which can also be that the name does not exist. */
  reusable?: { readonly result: Promise<LookupAddress[]>; readonly untilMs: number };
}

export interface SharedLookUp extends LookupFunction {
  /** Returns the cached addresses and pending lookup of a host name, for lookups that accept both IPv4 and IPv6. */
  stateOf(host: string): Readonly<Name> | undefined;
}

/**
 * Resolves names so that one stuck lookup does not block others. The system runs two lookups at a time, and cannot
 * cancel them even when the connection attempt has been abandoned. So all callers share one lookup for each name, and a
 * name that was resolved before uses its previous address meanwhile.
 *
 * @param resolve  the system's resolver
 */
export function sharedLookUp(
  resolve: Resolve,
  patienceMs: number = DNS_PATIENCE_MS,
  nowMs: () => number = () => performance.now(),
): SharedLookUp {
  const names = new Map<string, Name>();

  const ask = (host: string, options: LookupOptions, name: Name): Promise<LookupAddress[]> =>
    new Promise((settle, fail) => {
      const startMs = nowMs();
      resolve(host, { ...options, all: true }, (error, addresses) => {
        if (nowMs() - startMs >= DNS_SLOW_MS && errnoOf(error) !== "EAI_AGAIN")
          name.reusable = { result: name.asking!, untilMs: nowMs() + DNS_REUSE_MS };
        name.asking = undefined;
        if (error === null) {
          name.known = addresses;
          settle(addresses);
        } else {
          // EAI_AGAIN means that no name server replied. The name may still exist, so use its previous addresses.
          if (name.known !== undefined && errnoOf(error) === "EAI_AGAIN") settle(name.known);
          else fail(error);
        }
      });
    });

  const find = (host: string, options: LookupOptions): Promise<LookupAddress[]> => {
    const key = `${host}/${options.family ?? 0}`;
    const name = names.get(key) ?? { asking: undefined, known: undefined };
    names.delete(key);
    names.set(key, name);
    if (names.size > NAMES_MAX) names.delete(names.keys().next().value!);
    if (name.reusable !== undefined && nowMs() < name.reusable.untilMs) return name.reusable.result;
    name.asking ??= ask(host, options, name);
    const { asking, known } = name;
    if (known === undefined) return asking;
    return new Promise((settle, fail) => {
      const timer = setTimeout(() => settle(known), patienceMs);
      asking.then(settle, fail).finally(() => clearTimeout(timer));
    });
  };

  const lookUpName: LookupFunction = (host, options, callback) => {
    find(host, options).then(
      (addresses) => {
        const [first] = addresses;
        if (options.all === true) callback(null, addresses);
        else callback(null, first!.address, first!.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, options.all === true ? [] : ""),
    );
  };
  return Object.assign(lookUpName, { stateOf: (host: string) => names.get(`${host}/0`) });
}

/** The resolver for the whole process. It loads `node:dns` lazily, since IP addresses and localhost do not need it. */
const lookUp = sharedLookUp((host, options, callback) => {
  void import("node:dns")
    .then(({ default: dns }) => {
      // Pass the same getaddrinfo flags as `net.connect` does.
      const hints = options.family === 0 && process.platform !== "win32" ? dns.ADDRCONFIG : 0;
      dns.lookup(host, { ...options, hints }, callback);
    })
    .catch((error: Error) => callback(error, []));
});

/** Returns the IP addresses of a host name. Family 0 means both IPv4 and IPv6. */
export function addressesOf(host: string, family: number = 0): Promise<string[]> {
  return new Promise((resolve, reject) => {
    lookUp(host, { all: true, family }, (error, found) => {
      if (error === null) resolve((found as LookupAddress[]).map(({ address }) => address));
      else reject(error);
    });
  });
}

/** The lookup that connections to `host` are waiting for, if any. */
export function pendingLookup(host: string): Promise<unknown> | undefined {
  const name = lookUp.stateOf(host);
  return name?.known === undefined ? name?.asking : undefined;
}

/**
 * Whether `host` last resolved to more than one server. One IPv4 and one IPv6 address are assumed to belong to the same
 * server.
 */
export function hasSeveralServers(host: string): boolean {
  const known = lookUp.stateOf(host)?.known ?? [];
  return known.length > new Set(known.map(({ family }) => family)).size;
}
