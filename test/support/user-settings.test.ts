import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesEndingWith, filesUnder } from "./source-files.ts";
import { isolateEnvironment } from "./user-settings.ts";

test("no setting that a program or a client reads reaches the tests", () => {
  const sources = [
    ...filesUnder("src"),
    ...filesEndingWith(".py", "clients"),
    ...filesEndingWith(".go", "clients"),
  ];
  const names = sources.flatMap(({ text }) => text.match(/\b(SUNDIAL|ETCDCTL|ETCD)_[A-Z_]+/g) ?? []);
  assert.ok(names.includes("SUNDIAL_SERVERS") && names.includes("SUNDIAL_CERTS"));
  names.push(
    "DEBUG",
    "EDITOR",
    "TZ",
    "NODE_OPTIONS",
    "NOTIFY_SOCKET",
    "XDG_CONFIG_HOME",
    "XDG_STATE_HOME",
    "KRB5CCNAME",
    "_",
  );
  const environment = Object.fromEntries(
    [...names, "PATH", "SUNDIAL_SEED"].map((name) => [name, "the user's"]),
  );
  isolateEnvironment(environment);
  assert.equal(
    Object.keys(environment).filter((name) => environment[name] === "the user's"),
    ["PATH", "SUNDIAL_SEED"],
  );
});

test.run();
