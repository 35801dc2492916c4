import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BY_COMMON_NAME, BY_URI, identityOf } from "../../../../src/kv/platform/certs/identity.ts";
import { whoOfUri } from "../../../../src/kv/protocol/long-uris.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, type Wish } from "../../../support/certificates.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";

const WEB = "spiffe://example.org/web";
const LONGEST = WEB.padEnd(2_048, "x");
const uri = (name: string, wish: Wish = {}): Wish => ({ commonName: "", altNames: `URI:${name}`, ...wish });
const usage = (bits: string): Wish => ({ extensions: [`keyUsage=critical,${bits}`] });

/** A certificate, its user or the reason why it has none, and its user while the setting is off. */
const CASES: Record<string, [Wish, string | RegExp, string?]> = {
  "X509-SVID §2: the URI is the user, beside other names": [
    uri(`${WEB},DNS:web.test`, {
      extensions: [
        "keyUsage=critical,digitalSignature,keyEncipherment,keyAgreement",
        "basicConstraints=CA:FALSE",
      ],
    }),
    WEB,
  ],
  "the URI overrides a common name": [uri(WEB, { commonName: "ann" }), WEB, "ann"],
  "a common name still counts without a URI": [{ commonName: "system:ann" }, "system:ann", "system:ann"],
  "a common name cannot pass for a URI": [{ commonName: WEB.replaceAll("/", "\\/") }, /form of a URI/, WEB],
  "a DNS name cannot pass for a URI": [
    { commonName: "", altNames: `DER:300E820C${Buffer.from("a, URI:a://b").toString("hex")}` },
    /no common name/,
  ],
  "other schemes count": [uri("urn:example:web"), "urn:example:web"],
  "a URI that a common name could equal does not count": [uri("system:ann"), /neither SCHEME/],
  "a URI cannot pass for a shortened one": [uri("https://example.org/a\\#b"), /fragment/],
  "X509-SVID §5.2: two URIs name nobody": [uri(`${WEB},URI:${WEB}2`, { commonName: "ann" }), /2 URIs/, "ann"],
  "X509-SVID §5.2: a CA names nobody": [
    uri(WEB, { isAuthority: true, ...usage("digitalSignature") }),
    /leaf/,
  ],
  "X509-SVID §5.2: keyCertSign names nobody": [uri(WEB, usage("digitalSignature,keyCertSign")), /leaf/],
  "X509-SVID §5.2: cRLSign names nobody": [uri(WEB, usage("digitalSignature,cRLSign")), /leaf/],
  "SPIFFE ID §2.3: 2,048 bytes are supported": [uri(LONGEST), LONGEST],
  "a longer URI is not": [uri(`${LONGEST}x`), /2049 bytes/],
};
for (const invalid of ["", "/", "/a/", "//a", "/a/..", "/./a", "/%61", "/a?b", ":1/a"])
  CASES[`SPIFFE ID §2: the path "${invalid}" is invalid`] = [
    uri(`spiffe://example.org${invalid}`),
    /SPIFFE ID/,
  ];

let authority: Authority | undefined;
for (const [title, [wish, expected, byCommonName]] of Object.entries(CASES))
  testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), title, () => {
    authority ??= new Authority();
    const certificate = new X509Certificate(authority.issue(wish).cert);
    const { user, reason } = identityOf(certificate, BY_URI);
    if (typeof expected === "string") assert.is(user, expected, reason);
    else assert.match(reason ?? `the user is ${user}`, expected);
    assert.is(identityOf(certificate, BY_COMMON_NAME).user, byCommonName);
  });

test("the stored form of a long URI never changes", () => {
  const fitting = WEB.padEnd(75, "x");
  assert.is(whoOfUri(fitting), `user:${fitting}`);
  assert.is(whoOfUri(`${fitting}x`), `user:${fitting.slice(0, 42)}#8162d005dd27e04a9f43975b0396605c`);
});

test.run();
