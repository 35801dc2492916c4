import { AuthFlavor } from "../../../src/oncrpc/gen/rpc.ts";
import type { Chance } from "./chance.ts";
import { AUTH_SYS_PARMS, type GauntletProcedure, PROCEDURES, PROG } from "./gauntlet-model.ts";
import { bytesOf, type Item, type ItemKind, type Items, type Part, word } from "./items.ts";
import { RandomItems } from "./random-items.ts";

const CALL = 0;
const RPC_VERSION = 2;
export const AUTH_BODY_MAX = 400;

function item(kind: ItemKind, part: Part, name: string, value: number, bound?: number): Item {
  return { kind, part, name, bytes: word(value), bound, members: undefined };
}

/** A random call of a random procedure, which is valid. */
export function randomCall(chance: Chance): Items {
  return callOf(chance.pick(PROCEDURES), chance, Number.POSITIVE_INFINITY);
}

/** A random call, some of whose lengths are beyond their bounds, though in good order. */
export function excessiveCall(chance: Chance): Items {
  return callOf(chance.pick(PROCEDURES), chance, chance.pick([2, 4, 10]));
}

/** All of a call but for its arguments. */
export function callHeader({ vers, proc }: GauntletProcedure, chance: Chance, excessOdds: number): Items {
  const items: Items = [
    item("xid", "header", "xid", chance.word()),
    item("mtype", "header", "mtype", CALL),
    item("rpcvers", "header", "rpcvers", RPC_VERSION),
    item("prog", "header", "prog", PROG),
    item("vers", "header", "vers", vers),
    item("proc", "header", "proc", proc),
  ];
  putCredential(items, chance, chance.oneIn(3) ? excessOdds : Number.POSITIVE_INFINITY);
  putVerifier(items, chance);
  return items;
}

function callOf(procedure: GauntletProcedure, chance: Chance, excessOdds: number): Items {
  const items = callHeader(procedure, chance, excessOdds);
  new RandomItems(items, "args", chance, excessOdds).put(procedure.args, "args");
  return items;
}

function putCredential(items: Items, chance: Chance, excessOdds: number): void {
  const isSys = chance.oneIn(2);
  const body: Items = [];
  if (isSys) new RandomItems(body, "cred", chance, excessOdds).put(AUTH_SYS_PARMS, "cred");
  // RFC 5531 §10.1: what is in the body of AUTH_NONE means nothing.
  else if (chance.oneIn(8)) body.push(...undefinedBody("cred", chance));
  items.push(
    item("flavor", "cred", "cred.flavor", isSys ? AuthFlavor.AUTH_SYS : AuthFlavor.AUTH_NONE),
    item("auth length", "cred", "cred.body", lengthOf(body), AUTH_BODY_MAX),
    ...body,
  );
}

/** Servers do not look into the verifiers of AUTH_NONE and AUTH_SYS; RFC 5531 only says how long one may be. */
function putVerifier(items: Items, chance: Chance): void {
  const body = chance.oneIn(8) ? undefinedBody("verf", chance) : [];
  const flavor = body.length > 0 && chance.oneIn(2) ? chance.below(8) : AuthFlavor.AUTH_NONE;
  items.push(
    item("flavor", "verf", "verf.flavor", flavor),
    item("auth length", "verf", "verf.body", lengthOf(body), AUTH_BODY_MAX),
    ...body,
  );
}

function undefinedBody(part: Part, chance: Chance): Items {
  const content = chance.bytes(chance.pick([1, 4, chance.below(AUTH_BODY_MAX + 1), AUTH_BODY_MAX]));
  const common = { part, name: `${part}.body`, bound: AUTH_BODY_MAX, members: undefined };
  return [
    { ...common, kind: "opaque", bytes: content },
    { ...common, kind: "padding", bytes: Buffer.alloc(-content.length & 3) },
  ];
}

/** The length that the body has to have: AUTH_SYS has no padding of its own, and other bodies are one item with theirs. */
function lengthOf(body: readonly Item[]): number {
  const [first] = body;
  return first?.kind === "opaque" ? first.bytes.length : body.reduce((sum, one) => sum + one.bytes.length, 0);
}

/** Makes the length of a credential or verifier that of the items which are its body now. */
export function mendAuthLength(items: Items, part: "cred" | "verf"): void {
  const at = items.findIndex((one) => one.part === part && one.kind === "auth length");
  if (at === -1) return;
  const length = bytesOf(items.slice(at + 1), part);
  items[at] = { ...items[at]!, bytes: word(length) };
}
