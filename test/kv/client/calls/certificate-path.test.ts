import { test } from "uvu";
import * as assert from "uvu/assert";
import { CertificateDirectory } from "../../../../src/kv/platform/certs/directory.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../../support/certificates.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";

testThatNeeds(
  lackOf(CERTIFICATE_TOOLS_MISSING),
  "a relative certificate path still works after chdir",
  () => {
    const authority = new Authority();
    const original = process.cwd();
    process.chdir(certificateFolder("client", authority.issue({ commonName: "ann" }), authority.cert));
    const directory = new CertificateDirectory(".", "client");
    process.chdir(original);
    assert.is(directory.read().certificate.subject, "CN=ann");
  },
);

test.run();
