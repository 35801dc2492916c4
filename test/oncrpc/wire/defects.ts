/**
 * Calls that are not as they should be, and what RFC 5531 and RFC 4506 want to be answered. The program is
 * test/support/gauntlet/gauntlet.x, of which the server has versions 2 and 4.
 */
import { bytes, concat, words } from "../../support/bytes.ts";
import { GAUNTLET } from "../../support/gauntlet/gen/gauntlet.ts";

/** A message, and the message that answers it; "nothing": over TCP the connection is closed, over UDP it is silent. */
export interface Defect {
  readonly title: string;
  readonly message: Uint8Array;
  readonly answer: Uint8Array | "nothing";
}

const XID = 0x0102_0304;
const NO_AUTH = words(0, 0);

export const PROC = {
  NULL: 0,
  SCALARS: 1,
  BYTES: 2,
  ARRAYS: 3,
  CHOICE: 4,
  FLAG: 5,
  LIST: 6,
  TREE: 7,
  EVERYTHING: 8,
  FAIL: 9,
} as const;

const accepted = (stat: number, ...rest: number[]): Uint8Array => words(XID, 1, 0, 0, 0, stat, ...rest);
export const success = (result: Uint8Array): Uint8Array => concat(accepted(0), result);
export const PROG_UNAVAIL: Uint8Array = accepted(1);
export const PROG_MISMATCH: Uint8Array = accepted(2, 2, 4);
export const PROC_UNAVAIL: Uint8Array = accepted(3);
export const GARBAGE_ARGS: Uint8Array = accepted(4);
export const SYSTEM_ERR: Uint8Array = accepted(5);
export const RPC_MISMATCH: Uint8Array = words(XID, 1, 1, 0, 2, 2);
export const authError = (stat: number): Uint8Array => words(XID, 1, 1, 1, stat);
const [BADCRED, REJECTEDCRED, BADVERF] = [1, 2, 3];

/** A call of the program, with what is not as usual. */
export function callOf(
  proc: number,
  args: Uint8Array,
  { credential = NO_AUTH, verifier = NO_AUTH }: { credential?: Uint8Array; verifier?: Uint8Array } = {},
): Uint8Array {
  return concat(words(XID, 0, 2, GAUNTLET, 2, proc), credential, verifier, args);
}

const header = (...values: number[]): Uint8Array => concat(words(XID, ...values), NO_AUTH, NO_AUTH);
const nothing: Uint8Array = new Uint8Array(0);

const opaque = (data: Uint8Array): Uint8Array =>
  concat(words(data.length), data, new Uint8Array(-data.length & 3));
const variable = (text: string): Uint8Array => opaque(Buffer.from(text));

const SCALARS = bytes(
  "fffffffe ffffffff 8000000000000000 ffffffffffffffff 3fc00000 400921fb54442d18 00000001 00000002",
);
const BYTES = concat(bytes("01020300"), variable("12345"), variable("naïve"));
const ARRAYS = concat(words(1, 2, 3, 7, 8, 9, 1), BYTES);
const FLAG = words(1, 0, 5);
const LIST = words(1, 1, 2, 1, 3, 0);
const TREE = words(1, 1, 2, 0, 0, 1, 3, 0, 0);
export const EVERYTHING: Uint8Array = concat(
  ...[SCALARS, BYTES, ARRAYS, words(2), variable("green"), FLAG, words(1), LIST, words(1), TREE],
);

const garbage = (title: string, proc: number, args: Uint8Array): Defect => ({
  title: `${title} is answered GARBAGE_ARGS`,
  message: callOf(proc, args),
  answer: GARBAGE_ARGS,
});

const readAsTrue = (
  title: string,
  value: number,
  proc: number,
  argsWith: (bool: number) => Uint8Array,
): Defect => ({
  title: `${title} of ${value} is read as true, as libtirpc does`,
  message: callOf(proc, argsWith(value)),
  answer: success(argsWith(1)),
});

export const SOUND: readonly Defect[] = [
  {
    title: "a call of procedure 0 is answered",
    message: callOf(PROC.NULL, nothing),
    answer: success(nothing),
  },
  ...Object.entries({ SCALARS, BYTES, ARRAYS, FLAG, LIST, TREE, EVERYTHING }).map(([name, args]) => ({
    title: `sound arguments (${name}) come back`,
    message: callOf(PROC[name as keyof typeof PROC], args),
    answer: success(args),
  })),
  {
    title: "RFC 4506 §4.6: a NaN is a value like any other",
    message: callOf(
      PROC.SCALARS,
      concat(SCALARS.subarray(0, 24), bytes("7fc00000 7ff8000000000000"), words(0, 5)),
    ),
    answer: success(concat(SCALARS.subarray(0, 24), bytes("7fc00000 7ff8000000000000"), words(0, 5))),
  },
  ...["ff", "c080", "eda080", "f4908080", "e2"].map((text) => {
    const args = concat(bytes("01020300"), words(0), opaque(bytes(text)));
    return {
      title: `RFC 4506 §4.11: a string that is not UTF-8 (${text}) comes back as it was`,
      message: callOf(PROC.BYTES, args),
      answer: success(args),
    };
  }),
  {
    title: "a list of 10,000 entries is read in a loop, not one inside the other",
    message: callOf(PROC.LIST, listOf(10_000)),
    answer: success(listOf(10_000)),
  },
];

export const HEADER_DEFECTS: readonly Defect[] = [
  ...[0, 1, 3, 0x7fff_ffff, 0xffff_ffff].map((rpcvers) => ({
    title: `RFC 5531 §9: rpcvers ${rpcvers} is denied RPC_MISMATCH {2, 2}`,
    message: header(0, rpcvers, GAUNTLET, 2, 0),
    answer: RPC_MISMATCH,
  })),
  {
    title: "RFC 5531 §9: rpcvers is judged before all that follows, also where nothing does",
    message: words(XID, 0, 3),
    answer: RPC_MISMATCH,
  },
  ...[1, 2, 0xffff_ffff].map((mtype) => ({
    title: `RFC 5531 §9: what has mtype ${mtype} is no call, and cannot be answered`,
    message: header(mtype, 2, GAUNTLET, 2, 0),
    answer: "nothing" as const,
  })),
  ...[0, GAUNTLET + 1, 0xffff_ffff].map((prog) => ({
    title: `RFC 5531 §9: program ${prog} is answered PROG_UNAVAIL`,
    message: header(0, 2, prog, 2, 0),
    answer: PROG_UNAVAIL,
  })),
  ...[0, 1, 3, 5, 0xffff_ffff].map((vers) => ({
    title: `RFC 5531 §9: version ${vers} is answered PROG_MISMATCH with the lowest and highest`,
    message: header(0, 2, GAUNTLET, vers, 0),
    answer: PROG_MISMATCH,
  })),
  ...[10, 0x7fff_ffff, 0xffff_ffff].map((proc) => ({
    title: `RFC 5531 §9: procedure ${proc} is answered PROC_UNAVAIL`,
    message: header(0, 2, GAUNTLET, 2, proc),
    answer: PROC_UNAVAIL,
  })),
  {
    title: "an unknown procedure is PROC_UNAVAIL whatever its arguments",
    message: callOf(99, EVERYTHING),
    answer: PROC_UNAVAIL,
  },
  ...truncations(callOf(PROC.NULL, nothing)).map(([length, message]) => ({
    title: `a header that ends after ${length} bytes is ${truncatedHeader(length).said}`,
    message,
    answer: truncatedHeader(length).answer,
  })),
];

const sys = (body: Uint8Array): Uint8Array => concat(words(1), opaque(body));
const sysBody = (name: Uint8Array, gids: readonly number[]): Uint8Array =>
  concat(words(1), name, words(1000, 100, gids.length, ...gids));

const credentialDefect = (title: string, credential: Uint8Array, stat: number): Defect => ({
  title,
  message: callOf(PROC.NULL, nothing, { credential }),
  answer: authError(stat),
});

export const CREDENTIAL_DEFECTS: readonly Defect[] = [
  ...[3, 7, 390_003, 0xffff_ffff].map((flavor) =>
    credentialDefect(
      `RFC 5531 §8.2: flavor ${flavor} is not known here: AUTH_REJECTEDCRED`,
      concat(words(flavor, 0)),
      REJECTEDCRED,
    ),
  ),
  credentialDefect(
    "RFC 5531 appendix A: a short credential that this server never gave is AUTH_REJECTEDCRED",
    words(2, 4, 1),
    REJECTEDCRED,
  ),
  credentialDefect(
    "RFC 2203: RPCSEC_GSS is not offered: AUTH_REJECTEDCRED",
    words(6, 20, 1, 1, 0, 1, 0),
    REJECTEDCRED,
  ),
  ...[401, 0x7fff_ffff, 0x8000_0000, 0xffff_ffff].map((length) =>
    credentialDefect(
      `RFC 5531 §8.2: a credential with a body of ${length} bytes is AUTH_BADCRED`,
      concat(words(1, length), new Uint8Array(408)),
      BADCRED,
    ),
  ),
  credentialDefect("a credential that is longer than the call is AUTH_BADCRED", words(1, 100, 1), BADCRED),
  credentialDefect(
    "RFC 4506 §4.10: a credential whose padding is not zero is AUTH_BADCRED",
    bytes("00000000 00000001 01000001"),
    BADCRED,
  ),
  credentialDefect(
    "RFC 5531 appendix A: an AUTH_SYS body that ends too soon is AUTH_BADCRED",
    sys(words(1, 0, 1000)),
    BADCRED,
  ),
  credentialDefect("an empty AUTH_SYS body is AUTH_BADCRED", sys(nothing), BADCRED),
  credentialDefect(
    "RFC 5531 appendix A: an AUTH_SYS body with bytes left over is AUTH_BADCRED",
    sys(concat(sysBody(variable("mars"), [4]), words(0))),
    BADCRED,
  ),
  credentialDefect(
    "RFC 5531 appendix A: a machine name of 256 bytes is AUTH_BADCRED",
    sys(sysBody(variable("m".repeat(256)), [])),
    BADCRED,
  ),
  ...[0x7fff_ffff, 0xffff_ffff].map((length) =>
    credentialDefect(
      `a machine name that claims ${length} bytes is AUTH_BADCRED`,
      sys(sysBody(words(length), [])),
      BADCRED,
    ),
  ),
  credentialDefect(
    "RFC 4506 §4.11: a machine name whose padding is not zero is AUTH_BADCRED",
    sys(sysBody(bytes("00000001 6d000001"), [])),
    BADCRED,
  ),
  credentialDefect(
    "RFC 5531 appendix A: 17 groups are AUTH_BADCRED",
    sys(
      sysBody(
        variable("mars"),
        Array.from({ length: 17 }, (_, i) => i),
      ),
    ),
    BADCRED,
  ),
  credentialDefect(
    "a credential that lies about its groups is AUTH_BADCRED, and reads nothing behind its own end",
    sys(concat(words(1), variable("mars"), words(1000, 100, 16))),
    BADCRED,
  ),
  ...[401, 0x7fff_ffff, 0xffff_ffff].map((length) => ({
    title: `RFC 5531 §8.2: a verifier with a body of ${length} bytes is AUTH_BADVERF`,
    message: callOf(PROC.NULL, new Uint8Array(404), { verifier: words(0, length) }),
    answer: authError(BADVERF),
  })),
  {
    title: "RFC 4506 §4.10: a verifier whose padding is not zero is AUTH_BADVERF",
    message: callOf(PROC.NULL, nothing, { verifier: bytes("00000000 00000002 01020100") }),
    answer: authError(BADVERF),
  },
  {
    title: "credentials are judged before the program is",
    message: concat(words(XID, 0, 2, 1, 1, 1), words(77, 0), NO_AUTH),
    answer: authError(REJECTEDCRED),
  },
  {
    title: "RFC 5531 §10.1: the body of AUTH_NONE means nothing; a call with 400 bytes of it is answered",
    message: callOf(PROC.NULL, nothing, { credential: concat(words(0, 400), new Uint8Array(400).fill(255)) }),
    answer: success(nothing),
  },
  {
    title: "RFC 5531 appendix A: 255 bytes of machine name and 16 groups are within the limits",
    message: callOf(PROC.NULL, nothing, {
      credential: sys(
        sysBody(
          variable("m".repeat(255)),
          Array.from({ length: 16 }, (_, i) => i),
        ),
      ),
    }),
    answer: success(nothing),
  },
  {
    title: "a verifier of any flavor beside AUTH_SYS means nothing, and harms nothing",
    message: callOf(PROC.NULL, nothing, { verifier: words(77, 4, 1) }),
    answer: success(nothing),
  },
];

/** Lengths that no length field of `gauntlet.x` may have where these bytes stand. */
const OVERLONG = [0x0001_0000, 0x7fff_ffff, 0x8000_0000, 0xffff_fffc, 0xffff_ffff];

const lengthDefects = (
  what: string,
  limit: number,
  proc: number,
  before: Uint8Array,
  after: Uint8Array,
): Defect[] =>
  [limit + 1, ...OVERLONG].map((length) =>
    garbage(`${what}: a length of ${length}`, proc, concat(before, words(length), after)),
  );

export const LENGTH_DEFECTS: readonly Defect[] = [
  ...lengthDefects("RFC 4506 §4.10, opaque<64>", 64, PROC.BYTES, bytes("01020300"), new Uint8Array(80)),
  ...lengthDefects(
    "RFC 4506 §4.11, string<16>",
    16,
    PROC.BYTES,
    bytes("01020300 00000000"),
    new Uint8Array(20),
  ),
  ...lengthDefects("RFC 4506 §4.13, an array of at most 8", 8, PROC.ARRAYS, words(1, 2), new Uint8Array(40)),
  ...lengthDefects(
    "RFC 4506 §4.13, an array of at most 2 structs",
    2,
    PROC.ARRAYS,
    words(1, 2, 0),
    new Uint8Array(36),
  ),
  ...lengthDefects("RFC 4506 §4.15, a string in a union", 16, PROC.CHOICE, words(2), new Uint8Array(20)),
  garbage(
    "a length within its bound that the call does not have",
    PROC.BYTES,
    concat(bytes("01020300"), words(40, 1)),
  ),
  garbage("an array within its bound that the call does not have", PROC.ARRAYS, words(1, 2, 8, 1, 2)),
];

export const ITEM_DEFECTS: readonly Defect[] = [
  ...["01", "80", "ff"].map((padding) =>
    garbage(
      `RFC 4506 §3: opaque[3] with the padding ${padding}`,
      PROC.BYTES,
      bytes(`010203${padding} 00000000 00000000`),
    ),
  ),
  ...["000001", "000100", "010000", "ffffff"].map((padding) =>
    garbage(
      `RFC 4506 §3: opaque<> with the padding ${padding}`,
      PROC.BYTES,
      bytes(`01020300 00000001 61${padding} 00000000`),
    ),
  ),
  ...["0001", "0100"].map((padding) =>
    garbage(
      `RFC 4506 §3: a string with the padding ${padding}`,
      PROC.BYTES,
      bytes(`01020300 00000000 00000002 6162${padding}`),
    ),
  ),
  ...[2, 0x100, 0x0100_0000, 0xffff_ffff].flatMap((value) => [
    readAsTrue("RFC 4506 §4.4: a bool", value, PROC.SCALARS, (bool) =>
      concat(SCALARS.subarray(0, 36), words(bool, 1)),
    ),
    readAsTrue("RFC 4506 §4.15: a union's bool", value, PROC.FLAG, (bool) => words(bool, 0, 5)),
    readAsTrue("RFC 4506 §4.19: an optional's flag", value, PROC.LIST, (bool) => words(1, bool, 2, 0)),
  ]),
  ...[0, 3, 6, 0xffff_ffff].flatMap((value) => [
    garbage(
      `RFC 4506 §4.3: ${value}, which the enum does not have,`,
      PROC.SCALARS,
      concat(SCALARS.subarray(0, 40), words(value)),
    ),
    garbage(`RFC 4506 §4.15: the discriminant ${value}, which has no arm,`, PROC.CHOICE, words(value, 1)),
  ]),
  garbage("a tree that nests 1,000 deep", PROC.TREE, deepTree(1000)),
  garbage("a list that claims one entry more than there is", PROC.LIST, words(1, 1, 2, 1)),
  garbage("four bytes behind the arguments", PROC.FLAG, concat(FLAG, words(0))),
  garbage("one byte behind the arguments", PROC.FLAG, concat(FLAG, new Uint8Array(1))),
  garbage("arguments for procedure 0", PROC.NULL, words(0)),
  garbage("30,000 bytes of arguments that nobody asked for", PROC.FLAG, new Uint8Array(30_000)),
  ...truncations(EVERYTHING).map(([length, args]) =>
    garbage(`arguments that end after ${length} bytes`, PROC.EVERYTHING, args),
  ),
];

export const HANDLER_DEFECTS: readonly Defect[] = [
  { title: "a handler that throws is SYSTEM_ERR", message: callOf(PROC.FAIL, words(0)), answer: SYSTEM_ERR },
  { title: "a handler that rejects is SYSTEM_ERR", message: callOf(PROC.FAIL, words(1)), answer: SYSTEM_ERR },
];

function truncations(message: Uint8Array): [number, Uint8Array][] {
  return Array.from({ length: message.length }, (_, length) => [length, message.subarray(0, length)]);
}

/** Where a header ends, so is it judged: xid to procedure, credential, verifier. */
function truncatedHeader(length: number): { said: string; answer: Defect["answer"] } {
  if (length < 24) return { said: "no call", answer: "nothing" };
  if (length < 32) return { said: "AUTH_BADCRED", answer: authError(BADCRED) };
  return { said: "AUTH_BADVERF", answer: authError(BADVERF) };
}

function listOf(entries: number): Uint8Array {
  return words(...Array.from({ length: entries }, (_, i) => [i, i === entries - 1 ? 0 : 1]).flat());
}

/** Each node but the last has one below it, to its left; then all the right sides, which are empty. */
function deepTree(depth: number): Uint8Array {
  const down = Array.from({ length: depth }, (_, i) => [i, i === depth - 1 ? 0 : 1]).flat();
  return words(...down, ...Array.from({ length: depth }, () => 0));
}
