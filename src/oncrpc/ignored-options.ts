import { isOneSlipApart, plainSpelling } from "../base/spelling.ts";

/*
 * Warns about security options that have no effect, because they are misspelled, misplaced or not supported. Other
 * unknown fields are accepted, because an options object often has fields of the application's own.
 */

/** Describes what a function does with its options. */
export interface OptionUse {
  /** The options that the function reads, and whose misspellings are reported. */
  readonly reads?: readonly string[];
  /**
   * Unsupported options of `node:tls` to warn about. Their names are too generic to warn about in every options object.
   */
  readonly unsupported?: readonly string[];
  /** Options that are already in effect. Repeating one with the same value is no mistake. */
  readonly applied?: object | undefined;
  /** Replaces the advice for misplaced options, which is written for users of the toolkit. */
  readonly advice?: string;
}

type Fields = Readonly<Record<string, unknown>>;

const UNSUPPORTED = "RPC over TLS does not support this option of node:tls";

/** The security options that are recognised in any options object, and the advice for those who misplace them. */
const SECURITY_OPTIONS: readonly { readonly names: readonly string[]; readonly advice: string }[] = [
  {
    names: [
      "tls",
      "ssl",
      "tlsOptions",
      "cert",
      "certs",
      "ca",
      "crl",
      "ciphers",
      "rejectUnauthorized",
      "minVersion",
      "maxVersion",
    ],
    advice: "TLS options go directly in the tls option of RpcServer, or in the options of tlsTransport",
  },
  {
    names: ["require", "requireTls", "clientCertificates", "requestCert", "renewal"],
    advice: "use require, clientCertificates, requestCert or renewal in the tls option of RpcServer",
  },
  { names: ["mode", "servername"], advice: "it is an option of tlsTransport" },
  { names: ["authenticate", "gss"], advice: "it is an option of the RpcServer constructor" },
  {
    names: ["protection"],
    advice: "it is an option of GssCaller, and a server checks gss.protection in its authenticate hook",
  },
  { names: ["keytab"], advice: "it is an option of Gssapi.initiate, and a server reads KRB5_KTNAME" },
  { names: ["blockList"], advice: "check the peer's address in the authenticate hook of RpcServer" },
  { names: ["secureProtocol", "secureOptions"], advice: "RPC always uses TLS 1.3 (RFC 9289)" },
  {
    names: [
      "ALPNCallback",
      "ALPNProtocols",
      "SNICallback",
      "allowPartialTrustChain",
      "certificateCompression",
      "checkServerIdentity",
      "clientCertEngine",
      "dhparam",
      "ecdhCurve",
      "honorCipherOrder",
      "minDHSize",
      "pfx",
      "privateKeyEngine",
      "privateKeyIdentifier",
      "pskCallback",
      "pskIdentityHint",
      "requestOCSP",
      "secureContext",
      "sessionIdContext",
      "sigalgs",
      "ticketKeys",
    ],
    advice: UNSUPPORTED,
  },
];

const ADVICE: ReadonlyMap<string, string> = new Map(
  SECURITY_OPTIONS.flatMap(({ names, advice }) => names.map((name) => [name, advice])),
);

/**
 * Security options with generic names, which applications also use for other purposes. Such a field counts as a
 * security option only if its value matches the pattern.
 */
const TELLING_VALUES: ReadonlyMap<string, RegExp> = new Map([
  ["require", /^true$/],
  ["renewal", /^function$/],
  ["mode", /^require$/],
  ["minVersion", /^TLS/],
  ["maxVersion", /^TLS/],
]);

/** Other libraries' names for each option, in lower case. They let a warning suggest the right option. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  authenticate: ["auth", "authentication", "authenticator", "authorize"],
  ca: ["cas", "cacert", "cacerts", "cafile", "rootcas"],
  cache: ["ccache"],
  cert: ["certificate", "certfile"],
  ciphers: ["ciphersuites"],
  clientCertificates: ["clientcert", "clientcerts", "clientauth", "requireclientcert", "mtls"],
  crl: ["crls", "crlfile"],
  gss: ["gssapi", "kerberos"],
  requestCert: ["requirecert", "requestcertificate", "requestclientcert"],
};

const warned = new Set<string>();
const appliedByTransport = new WeakMap<object, object>();

/** Emits a process warning about an option. The process emits each message only once. */
export function warnOfOption(message: string): void {
  if (warned.has(message)) return;
  warned.add(message);
  process.emitWarning(message, { code: "SUNDIAL_OPTION" });
}

/**
 * Warns about each security option in `options` that has no effect there. A field that is turned off is not reported.
 * @param receiver  names the function or option that receives `options`
 */
export function warnOfIgnoredOptions(receiver: string, options: unknown, use: OptionUse = {}): void {
  if (typeof options !== "object" || options === null) return;
  for (const name in options) {
    const advice = adviceFor(name, options as Fields, use);
    if (advice !== undefined) warnOfOption(`${receiver} ignores the option ${name}; ${advice}`);
  }
}

/** Records a transport's options, because programs often pass the same object to the transport's client. */
export function recordAppliedOptions(transport: object, options: object): void {
  appliedByTransport.set(transport, options);
}

export function appliedOptionsOf(transport: object): object | undefined {
  return appliedByTransport.get(transport);
}

/** Returns the advice for a misspelled or misplaced option, or undefined if the field needs no warning. */
function adviceFor(name: string, options: Fields, use: OptionUse): string | undefined {
  const { reads = [], unsupported = [], applied = {} } = use;
  if (reads.includes(name)) return undefined;
  // If the correctly spelled option is also set, a similar name is assumed to be the application's own field.
  const meant = reads.find((known) => resembles(known, name) && options[known] === undefined);
  const general = unsupported.includes(name) ? UNSUPPORTED : ADVICE.get(name);
  if (meant === undefined && general === undefined) return undefined;
  const value = options[name];
  if (!value || value === (applied as Fields)[name]) return undefined;
  if (meant !== undefined) return `did you mean ${meant}?`;
  const text = typeof value === "string" || value === true ? String(value) : typeof value;
  return TELLING_VALUES.get(name)?.test(text) === false ? undefined : (use.advice ?? general);
}

function resembles(known: string, given: string): boolean {
  const right = known.toLowerCase();
  const typed = plainSpelling(given);
  return typed === right || isOneSlipApart(right, typed) || OTHER_NAMES[known]?.includes(typed) === true;
}
