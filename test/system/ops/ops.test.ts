/** The files of `ops/` work as they are. */
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, KV_SERVER, ROOT, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { makeCertificates } from "./pods.ts";

const lack = enterNamespaces();
const OPS = join(ROOT, "ops");
const PATH = `${join(ROOT, "bin")}:${process.env["PATH"]}`;
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

testThatNeeds(
  isInstalled("systemd-analyze", ["--version"]) ? undefined : lackOf(["systemd"]),
  "systemd finds nothing wrong with the units",
  async () => {
    const units = readdirSync(OPS).flatMap((name) =>
      /\.(service|timer)$/.test(name) ? join(OPS, name) : [],
    );
    assert.is(units.length, 3);
    const { code, stdout, stderr } = await run(["systemd-analyze", "verify", ...units]);
    assert.equal([code, stdout, stderr], [0, "", ""]);
  },
);

testThatNeeds(
  isInstalled("promtool", ["--version"]) ? undefined : lackOf(["prometheus"]),
  "alerts are raised when they should be, and not otherwise",
  async () => {
    const { code, stdout, stderr } = await run([
      ...["promtool", "test", "rules"],
      join(ROOT, "test/system/ops/alerts.yaml"),
    ]);
    assert.is(code, 0, `${stdout}${stderr}`);
  },
);

test("the backup unit retries after every exit code", () => {
  const unit = read("ops/sundial-backup.service");
  assert.match(unit, /^Restart=on-failure$/m);
  assert.not.match(unit, /^(RestartPrevent|Success)ExitStatus=/m);
});

test("the time of the nightly backup exists on every day in every time zone", async () => {
  const [, hour, minute] = /^OnCalendar=(\d+):(\d+)$/m.exec(read("ops/sundial-backup.timer"))!.map(Number);
  assert.match(read("ops/kubernetes-backup.yaml"), `schedule: "${minute} ${hour} * * *"`);
  const printZonesThatSkipIt = `
    for (const zone of Intl.supportedValuesOf("timeZone")) {
      process.env.TZ = zone;
      for (let day = 1; day <= 365; day++)
        if (new Date(2027, 0, day, ${hour}, ${minute}).getHours() !== ${hour}) console.log(zone);
    }`;
  const { code, stdout } = await run([process.execPath, "--eval", printZonesThatSkipIt]);
  assert.equal([code, stdout], [0, ""]);
});

test("each alert has a case in which it fires", () => {
  const cases = read("test/system/ops/alerts.yaml").replace(/.*exp_alerts: \[\].*/g, "");
  const names = [...read("ops/prometheus-rules.yaml").matchAll(/alert: (\w+)/g)].map(([, name]) => name!);
  assert.equal(
    names.filter((name) => !new RegExp(`alertname\\W+${name}\\b`).test(cases)),
    [],
  );
});

test("alerts and dashboard use metrics that docs/reference/metrics.md has, and a panel has a place of its own", () => {
  const known = new Set(
    [...read("docs/reference/metrics.md").matchAll(/^\| `(\w+)/gm)].map(([, name]) => name),
  );
  // The gateway's metrics have their own page.
  for (const [, name] of read("docs/reference/etcd-gateway.md").matchAll(/^\| `(sundial_\w+)/gm))
    known.add(name);
  // The backup job writes this metric, not a server.
  known.add(/the gauge\s`(\w+)`/.exec(read("docs/operations/backup.md"))![1]!);
  for (const file of ["ops/prometheus-rules.yaml", "ops/grafana.json"]) {
    const used = [...read(file).matchAll(/\b(?:sundial|process)_\w+/g)].map(([name]) =>
      name.replace(/_bucket$/, ""),
    );
    assert.ok(used.length > 10, file);
    assert.equal(
      [...new Set(used)].filter((name) => !known.has(name)),
      [],
      file,
    );
  }
  const { panels } = JSON.parse(read("ops/grafana.json"));
  const places = panels.map(({ gridPos: { x, y } }: { gridPos: { x: number; y: number } }) => `${x}/${y}`);
  assert.is(new Set(places).size, places.length);
});

test("the first lines of kubernetes.yaml make certificates that all its servers can use", async () => {
  const text = read("ops/kubernetes.yaml");
  const secret = join(await makeCertificates(), "sundial-0.sundial");
  assert.equal(readdirSync(secret).sort(), ["ca.crt", "server.crt", "server.key"]);
  const certificate = new X509Certificate(readFileSync(join(secret, "server.crt")));
  const hosts = /--peers=(\S+)/
    .exec(text)![1]!
    .split(",")
    .map((address) => address.split(":")[0]!);
  assert.is(hosts.length, 3);
  for (const host of hosts) assert.is(certificate.checkHost(host), host);
});

testThatNeeds(
  lack,
  "the command of the container works as process 1, and SIGTERM ends it in good order",
  async () => {
    const wordsOf = (instruction: string): string[] =>
      JSON.parse(new RegExp(`^${instruction} (.*)$`, "m").exec(read("ops/Containerfile"))![1]!);
    const command = [...wordsOf("ENTRYPOINT"), ...wordsOf("CMD")].map((word) =>
      word === "kv_server" ? KV_SERVER : word.replace("=/data", `=${scratchDirectory()}`),
    );
    const program = start(["unshare", "--pid", "--fork", "--mount-proc", process.execPath, ...command]);
    await eventually("it leads its cluster of one", () =>
      program.stderr().includes("elected leader") ? true : undefined,
    );
    const children = readFileSync(`/proc/${program.pid}/task/${program.pid}/children`, "utf8");
    const server = Number(children.trim());
    assert.match(readFileSync(`/proc/${server}/status`, "utf8"), /^NSpid:.*\t1$/m);
    process.kill(server, "SIGTERM");
    const { code, stderr } = await program.ended;
    assert.is(code, 0);
    assert.match(stderr, /server 1: stopping on SIGTERM\nserver 1: stopped\n$/);
  },
);

/** Stands in for systemd's notification socket, since Node has no Unix datagram sockets. */
const NOTIFY_LISTENER = `
  use Socket; $| = 1;
  socket(S, AF_UNIX, SOCK_DGRAM, 0) && bind(S, pack_sockaddr_un($ARGV[0])) or die $!;
  print "listening\\n";
  print "$message\\n" while defined recv(S, $message, 4096, 0);
`;
const LACK_FOR_NOTIFY = lackOf([
  ...(isInstalled("systemd-notify", ["--version"]) ? [] : ["systemd"]),
  ...(isInstalled("perl", ["--version"]) ? [] : ["perl-base"]),
]);

testThatNeeds(
  lack ?? LACK_FOR_NOTIFY,
  "sd_notify(3): the command of the unit reports when it is ready and when it stops",
  async () => {
    const socket = join(scratchDirectory(), "notify");
    const manager = start(["perl", "-e", NOTIFY_LISTENER, socket]);
    const hears = (text: string): Promise<true> =>
      eventually(text, () => manager.stdout().includes(text) || undefined);
    await hears("listening");
    const command = /^ExecStart=(.*)$/m.exec(read("ops/sundial.service"))![1]!;
    const env = {
      PATH,
      NOTIFY_SOCKET: socket,
      STATE_DIRECTORY: scratchDirectory(),
      FLAGS: "--id=1 --port=9002",
    };
    const server = start(["/bin/sh", "-c", `exec ${command}`], { env });
    try {
      await hears("READY=1");
      assert.is(
        (await run([process.execPath, KV_CLIENT, "--server=127.0.0.1:9002", "put", "a", "b"])).code,
        0,
      );
      server.process.kill("SIGTERM");
      await hears("STOPPING=1");
      assert.is((await server.ended).code, 0);
    } finally {
      for (const program of [manager, server]) program.process.kill("SIGKILL");
    }
  },
);

test.run();
