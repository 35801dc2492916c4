import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { holderOf, hostsOf } from "../../../../src/kv/platform/certs/certificate.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING } from "../../../support/certificates.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a certificate with an empty subject has no holder, and of its names only DNS names and addresses are hosts",
  async () => {
    const authority = new Authority();
    const altNames = "critical,URI:spiffe://example/db,DNS:db1,email:ops@example,IP:10.0.0.1";
    const certificate = new X509Certificate(authority.issue({ commonName: "", altNames }).cert);
    assert.is(holderOf(certificate), undefined);
    assert.equal(hostsOf(certificate), ["db1", "10.0.0.1"]);
    assert.equal(hostsOf(new X509Certificate(authority.cert)), []);
  },
);

test.run();
