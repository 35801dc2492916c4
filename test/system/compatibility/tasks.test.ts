// test-budget-s: 240
// test-limit-ms: 1500000

/** One script of user tasks gives the same results with the release and with today's build. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { ETCD_LACK } from "../../support/real-etcd.ts";
import { BASELINE } from "../released/release.ts";
import { BUILD, RELEASE } from "./compared.ts";
import { TASK_DIFFERENCES } from "./differences.ts";
import { type Engine, runTasks, type StepResult } from "./tasks/run-tasks.ts";
import { isSameResult } from "./tasks/same-result.ts";

const missing = ["curl", "jq"].filter((name) => !isInstalled(name, ["--version"]));
const lack = enterNamespaces() ?? lackOf([...missing, ...CERTIFICATE_TOOLS_MISSING]);
const SHOWN_CHARACTERS = 2_000;

function invalidCertificates(): Record<string, string> {
  const authority = new Authority();
  const folder = (valid: "formerly" | "later") =>
    certificateFolder(
      "server",
      authority.issue({ altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth", valid }),
      authority.cert,
    );
  return { EXPIRED_CERTS: folder("formerly"), FUTURE_CERTS: folder("later") };
}

/** The release's result, with the allowed changes made to it. */
function expectedResult({ step, result }: StepResult): string {
  if (RELEASE !== BASELINE) return result;
  return TASK_DIFFERENCES.filter((difference) => difference.step === step).reduce(
    (text, { released, today }) => {
      assert.ok(text.includes(released), `differences.ts expects ${released} from: ${step}\n${text}`);
      return text.replace(released, () => today);
    },
    result,
  );
}

async function compareOn(engine: Engine): Promise<void> {
  const env = invalidCertificates();
  const builds = [await RELEASE.package(), BUILD];
  const [released, today] = await Promise.all(builds.map((build) => runTasks(build, engine, env)));
  if (process.env["SUNDIAL_SHOW_TASKS"] === "1")
    for (const { step, result } of today!) console.log(`$ ${step}\n${result}`);
  assert.is(released![3]!.result, "Hello World\n\n[exit 0]", "the script reaches a working store");
  const differences = released!.flatMap((before, at) => {
    const expected = expectedResult(before);
    const { result } = today![at]!;
    if (isSameResult(expected, result)) return [];
    const shown = (text: string) => text.slice(-SHOWN_CHARACTERS);
    return `$ ${before.step}\n--- ${RELEASE.version}\n${shown(expected)}\n--- today\n${shown(result)}\n`;
  });
  if (differences.length > 0) console.log(differences.join("\n"));
  assert.is(differences.length, 0, "the number of steps that differ");
}

for (const engine of ["native", "etcd"] as const)
  testThatNeeds(
    engine === "etcd" ? (lack ?? ETCD_LACK) : lack,
    `the tasks give the results of ${RELEASE.version} on the ${engine} engine`,
    () => compareOn(engine),
  );

test("a result may gain JSON fields, and nothing else", () => {
  assert.ok(isSameResult('{"a":[{"b":1}]}\n[exit 0]', '{"c":2,"a":[{"b":1,"d":3}]}\n[exit 0]'));
  for (const today of ['{"a":2}', "{}", '{"\\u0061":1}', '{"a":1}\nmore'])
    assert.not(isSameResult('{"a":1}', today), today);
  assert.not(isSameResult("[1]", "[1,2]"));
  assert.not(isSameResult("OK\n[exit 0]", "OK\n[exit 1]"));
});

test.run();
