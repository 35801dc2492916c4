/**
 * Calls to versions 3 and 5 of ECHO, and their replies, in hex. The servers of all languages run this one list. The
 * spaces do not matter.
 */

export const EXCHANGES: { readonly title: string; readonly sent: string; readonly expected: string }[] = [];

function exchanges(title: string, sent: string, expected: string): void {
  EXCHANGES.push({ title, sent, expected });
}

export const NULL_CALL =
  "0000002a 00000000 00000002 20000e40 00000003 00000000 00000000 00000000 00000000 00000000";
export const NULL_REPLY = "0000002a 00000001 00000000 00000000 00000000 00000000";

export const NO_AUTH = "00000000 00000000 00000000 00000000";

exchanges(
  "RFC 5531 §9: a call that succeeds is answered SUCCESS and the result",
  `11223344 00000000 00000002 20000e40 00000003 00000001 ${NO_AUTH} 00000003 61626300`,
  "11223344 00000001 00000000 00000000 00000000 00000000 00000003 61626300",
);

exchanges(
  "RFC 5531 §9: an RPC version other than 2 is denied RPC_MISMATCH {2, 2}",
  `00000001 00000000 00000003 20000e40 00000003 00000001 ${NO_AUTH}`,
  "00000001 00000001 00000001 00000000 00000002 00000002",
);

exchanges(
  "RFC 5531 §9: a wrong RPC version is denied even if nothing of this version's header follows",
  "00000001 00000000 00000001",
  "00000001 00000001 00000001 00000000 00000002 00000002",
);

exchanges(
  "RFC 5531 §9: an unknown program is answered PROG_UNAVAIL",
  `00000001 00000000 00000002 20000e41 00000003 00000001 ${NO_AUTH}`,
  "00000001 00000001 00000000 00000000 00000000 00000001",
);

exchanges(
  "RFC 5531 §9: a wrong version is answered PROG_MISMATCH with the range",
  `00000001 00000000 00000002 20000e40 00000004 00000001 ${NO_AUTH}`,
  "00000001 00000001 00000000 00000000 00000000 00000002 00000003 00000005",
);

exchanges(
  "RFC 5531 §9: a wrong version is answered PROG_MISMATCH even for procedure 0",
  `00000001 00000000 00000002 20000e40 ffffffff 00000000 ${NO_AUTH}`,
  "00000001 00000001 00000000 00000000 00000000 00000002 00000003 00000005",
);

exchanges(
  "RFC 5531 §9: an unknown procedure is answered PROC_UNAVAIL",
  `00000001 00000000 00000002 20000e40 00000003 00000002 ${NO_AUTH}`,
  "00000001 00000001 00000000 00000000 00000000 00000003",
);

exchanges(
  "RFC 5531 §12.1: procedure 0 is answered SUCCESS without results, though it is not declared",
  `00000001 00000000 00000002 20000e40 00000005 00000000 ${NO_AUTH}`,
  "00000001 00000001 00000000 00000000 00000000 00000000",
);

for (const [what, args] of [
  ["are missing", ""],
  ["claim more bytes than there are", "00000005 61626300"],
  ["claim more bytes than the program allows", "00100001"],
  ["are padded with something other than zeros", "00000003 61626301"],
  ["leave bytes over", "00000003 61626300 00000000"],
  ["are no whole number of words", "00000003 616263"],
] as const) {
  exchanges(
    `RFC 5531 §9: arguments that ${what} are answered GARBAGE_ARGS`,
    `00000001 00000000 00000002 20000e40 00000003 00000001 ${NO_AUTH} ${args}`,
    "00000001 00000001 00000000 00000000 00000000 00000004",
  );
}

exchanges(
  "RFC 5531 §9: arguments for procedure 0 are garbage",
  `00000001 00000000 00000002 20000e40 00000003 00000000 ${NO_AUTH} 00000000`,
  "00000001 00000001 00000000 00000000 00000000 00000004",
);

export const AUTH_SYS = "00000001 0000001c 00000007 00000003 6c6f6300 000003e8 00000064 00000001 0000001b";

exchanges(
  "RFC 5531 appendix A: an AUTH_SYS credential is taken",
  `00000001 00000000 00000002 20000e40 00000003 00000000 ${AUTH_SYS} 00000000 00000000`,
  "00000001 00000001 00000000 00000000 00000000 00000000",
);

exchanges(
  "RFC 5531 §10.1: the body of an AUTH_NONE credential is ignored",
  "00000001 00000000 00000002 20000e40 00000003 00000000 00000000 00000002 ffff0000 00000000 00000000",
  "00000001 00000001 00000000 00000000 00000000 00000000",
);

for (const [what, credential] of [
  ["has a body longer than 400 bytes", `00000001 00000194 ${"00".repeat(404)} 00000000 00000000`],
  ["is longer than the message", "00000001 00000010 00000000"],
  ["has a negative length", "00000000 ffffffff 00000000 00000000"],
  ["is padded with something other than zeros", "00000000 00000002 ffff0001 00000000 00000000"],
  ["is missing", ""],
  ["has no length", "00000000"],
  ["has an AUTH_SYS body that ends early", "00000001 00000008 00000007 00000003 00000000 00000000"],
  [
    "has an AUTH_SYS body with bytes left over",
    `00000001 00000018 00000007 00000000 000003e8 00000064 00000000 00000000 00000000 00000000`,
  ],
  [
    "has an AUTH_SYS body with more than 16 gids",
    `00000001 00000058 00000007 00000000 000003e8 00000064 00000011 ${"00000001".repeat(17)} 00000000 00000000`,
  ],
  [
    "has an AUTH_SYS body with a machine name of more than 255 bytes",
    `00000001 00000114 00000007 00000100 ${"61".repeat(256)} 000003e8 00000064 00000000 00000000 00000000`,
  ],
] as const) {
  exchanges(
    `RFC 5531 §9: a credential that ${what} is denied AUTH_BADCRED`,
    `00000001 00000000 00000002 20000e40 00000003 00000000 ${credential}`,
    "00000001 00000001 00000001 00000001 00000001",
  );
}

exchanges(
  "RFC 5531 §9: a credential of a flavor that is not known here is denied AUTH_REJECTEDCRED",
  "00000001 00000000 00000002 20000e40 00000003 00000000 00000006 00000000 00000000 00000000",
  "00000001 00000001 00000001 00000001 00000002",
);

exchanges(
  "RFC 5531 §9: a verifier that is longer than the message is denied AUTH_BADVERF",
  "00000001 00000000 00000002 20000e40 00000003 00000000 00000000 00000000 00000000 00000008",
  "00000001 00000001 00000001 00000001 00000003",
);

exchanges(
  "RFC 5531 §9: the credential is judged before the program",
  "00000001 00000000 00000002 20000e41 00000003 00000000 00000006 00000000 00000000 00000000",
  "00000001 00000001 00000001 00000001 00000002",
);

exchanges(
  "RFC 5531 §9: the RPC version is judged before the credential",
  "00000001 00000000 00000001 20000e41 00000003 00000000 00000006 00000000 00000000 00000000",
  "00000001 00000001 00000001 00000000 00000002 00000002",
);

/** The records that close a connection. */
export const NOT_CALLS = [
  ["is empty", ""],
  ["ends within the first words", "00000001 00000000"],
  ["is a reply", "00000001 00000001 00000000 00000000 00000000 00000000"],
  ["names no procedure", "00000001 00000000 00000002 20000e40 00000003"],
] as const;
