import type { LookupAddress, LookupOptions } from "node:dns";
import type { LookupFunction } from "node:net";
import { errnoOf } from "../../base/system-error.ts";

/** A name server that has the answer gives it sooner. */
const PATIENCE_MS = 250;
/** More names than a program normally uses; beyond this, the least recently used is evicted. */
const NAMES_MAX = 1_000;

type Resolve = (
  host: string,
  options: LookupOptions & { readonly all: true },
  callback: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void;

interface Name {
  /** The lookup in progress. */
  asking: Promise<LookupAddress[]> | undefined;
  /** The last answer. */
  known: LookupAddress[] | undefined;
}

/**
 * Resolves names so that one stuck lookup does not block others. The system runs two lookups at a time, and
 * cannot cancel them even when the connection attempt has been abandoned. So all callers share one lookup for
 * each name, and a name that was resolved before uses its previous address meanwhile.
 *
 * @param resolve  asks the system
 */
export function sharedLookUp(resolve: Resolve, patienceMs: number = PATIENCE_MS): LookupFunction {
  const names = new Map<string, Name>();

  const ask = (host: string, options: LookupOptions, name: Name): Promise<LookupAddress[]> =>
    new Promise((settle, fail) => {
      resolve(host, { ...options, all: true }, (error, addresses) => {
        name.asking = undefined;
        if (error === null) {
          name.known = addresses;
          settle(addresses);
        } else {
          // No name server answered: the name may well exist.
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
    name.asking ??= ask(host, options, name);
    const { asking, known } = name;
    if (known === undefined) return asking;
    return new Promise((settle, fail) => {
      const timer = setTimeout(() => settle(known), patienceMs);
      asking.then(settle, fail).finally(() => clearTimeout(timer));
    });
  };

  return (host, options, callback) => {
    find(host, options).then(
      (addresses) => {
        const [first] = addresses;
        if (options.all === true) callback(null, addresses);
        else callback(null, first!.address, first!.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, options.all === true ? [] : ""),
    );
  };
}

/** For all connections of the program. Most go to addresses or to localhost, and need nothing of this. */
export const lookUp: LookupFunction = sharedLookUp((host, options, callback) => {
  void import("node:dns").then(({ lookup }) => lookup(host, options, callback));
});
