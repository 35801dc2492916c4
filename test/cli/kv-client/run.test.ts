import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { isControlVariable } from "../../../src/cli/kv-client/job/control-variables.ts";
import { withEnvironment } from "../../support/environment.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

test("run passes values unchanged, and replaces inherited variables unless they are omitted", () =>
  withLocalServer(async (server) => {
    const text = "$(touch x) 'a'\n\\é";
    const values = { "db/max-size": text, port: "80", mode: "store", path: "/api", "java/opts": "-Xmx1g" };
    for (const [name, value] of Object.entries(values)) await server.kv.put(`shop/${name}`, value);
    await server.kv.put("shop/large", "x".repeat(100_000));
    const file = join(scratchDirectory(), "seen");
    const script = `printf '%s|' "$DB_MAX_SIZE" $PORT $MODE $JAVA_OPTS \${#LARGE} "$PATH" > "$0"; exit 7`;
    const args = [
      "run",
      "--env=shop/",
      "--omit=PATH,MODE",
      "--allow=JAVA_OPTS",
      "--",
      "sh",
      "-c",
      script,
      file,
    ];
    await withEnvironment({ PORT: "1", MODE: "inherited" }, async () => {
      const { exitCode, stderr } = await runKvClient(server, args);
      assert.equal([exitCode, stderr], [7, ""]);
    });
    assert.is(readFileSync(file, "utf8"), `${text}|80|inherited|-Xmx1g|100000|${process.env["PATH"]}|`);
  }));

test("run starts nothing if the document or the command line is wrong", () =>
  withLocalServer(async (server) => {
    for (const key of ["same/a-b", "same/a/b", "control/node/options", "good/a"])
      await server.kv.put(key, "1");
    const file = join(scratchDirectory(), "started");
    for (const [line, code, message] of [
      ["run --env=none/ --", 1, 'there are no keys under "none/"'],
      ["run --env=same/ --", 4, "would both be the variable A_B"],
      ["run --env=control/ --allow=PATH --", 4, "--allow=NODE_OPTIONS"],
      ["run --env=good --", 2, 'as in "good/"'],
      ["run --env= --", 2, "run needs --env"],
      ["run --env=good/", 2, "give a command after --"],
      ["run --env=good/ --debounce=1s --", 2, "--debounce needs --restart"],
      ["run --env=good/ --jitter=1s --", 2, "--jitter needs --restart"],
      ["run --env=good/ --fallback-file=. --", 2, "is not a copy of settings"],
      ["watch --prefix=good/ --prefix=same/ --", 2, "only with --format"],
      ["watch --prefix=good/ --fallback-file=copy --", 2, "--fallback-file needs --format"],
      ["watch good/a --format=json --", 2, "--format needs --prefix"],
      ["watch --prefix=good/ --format=json --from=1 --", 2, "--from"],
      ["put k v --ttl=1h --check-interval=1s --", 2, "--check-interval needs --check"],
      ["put k v --ttl=1h --check=true --if-exists --", 2, "--if-exists"],
    ] as const) {
      const { exitCode, stderr } = await runKvClient(server, [...line.split(" "), "touch", file]);
      assert.is(exitCode, code, line);
      assert.match(stderr, message);
    }
    assert.not.ok(existsSync(file));
  }));

test("run merges its prefixes, and starts from its fallback file if no server responds", async () => {
  const directory = scratchDirectory();
  const seen = join(directory, "seen");
  const command = ["--", "sh", "-c", 'echo $DB_HOST $DB_PORT $MODE > "$0"', seen];
  const args = ["run", "--env=shared/", "--env=prod/", "--env=none/", `--fallback-file=${directory}/copy`];
  const stopped = { addresses: [] as readonly string[] };
  await withLocalServer(async (server) => {
    const values = {
      "shared/db/host": "dev",
      "shared/db/port": "1",
      "shared/MODE": "slow",
      "prod/DB_HOST": "db1",
      "prod/mode": "fast",
    };
    for (const [key, value] of Object.entries(values)) await server.kv.put(key, value);
    const { exitCode, stderr } = await runKvClient(server, [...args, ...command]);
    assert.is(exitCode, 0);
    assert.match(stderr, 'there are no keys under "none/"');
    assert.is(readFileSync(seen, "utf8"), "db1 1 fast\n");
    stopped.addresses = server.addresses;
  });
  rmSync(seen);
  const other = await runKvClient(stopped, ["--timeout=100ms", ...args.toSpliced(2, 1), ...command]);
  assert.equal([other.exitCode, existsSync(seen)], [3, false]);
  const { exitCode, stderr } = await runKvClient(stopped, ["--timeout=100ms", ...args, ...command]);
  assert.is(exitCode, 0, stderr);
  assert.match(stderr, "is used for now");
  assert.is(readFileSync(seen, "utf8"), "db1 1 fast\n");
});

test("control variables are recognised, and ordinary settings with similar names are not", () => {
  const controls = `LD_PRELOAD LD_AUDIT DYLD_INSERT_LIBRARIES GCONV_PATH PATH Path HOME BASH_ENV BASH_FUNC_ls IFS PS4 ENV NODE_OPTIONS
    npm_config_script_shell PYTHONPATH PYTHONWARNINGS _JAVA_OPTIONS JDK_JAVA_OPTIONS PERL5OPT RUBYOPT DOTNET_STARTUP_HOOKS SUNDIAL_SERVERS
    SSL_CERT_FILE SSLKEYLOGFILE REQUESTS_CA_BUNDLE CURL_CA_BUNDLE`;
  const ordinary = `NODE_ENV NODE_ID DB_PATH BASEPATH HOME_URL LDAP_URL CORS_ORIGINS PIPELINE PYTHONUNBUFFERED DOTNET_ENVIRONMENT
    ASPNETCORE_URLS GIT_COMMIT TZ LANG PORT http_proxy PYTHONIOENCODING`;
  const controlling = (names: string): string[] =>
    names.split(/\s+/).filter((name) => isControlVariable(name, "/tmp/x"));
  assert.equal(controlling(controls), controls.split(/\s+/));
  assert.equal(controlling(ordinary), []);
  assert.not.ok(isControlVariable("ENV", "production"));
  assert.ok(isControlVariable("ENV", "$(id)"));
});

test.run();
