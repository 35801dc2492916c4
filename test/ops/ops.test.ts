/** The files of `ops/` work as they are. */
import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, KV_SERVER, ROOT, run, start } from "../support/child-programs.ts";
import { eventually } from "../support/eventually.ts";
import { enterNamespaces } from "../support/namespaces.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { isInstalled } from "../support/program.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const lack = enterNamespaces();
const OPS = join(ROOT, "ops");
const PATH = `${join(ROOT, "bin")}:${process.env["PATH"]}`;
const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

testThatNeeds(
  isInstalled("systemd-analyze", ["--version"]) ? undefined : lackOf(["systemd"]),
  "systemd finds nothing wrong with the unit",
  async () => {
    const { code, stdout, stderr } = await run(["systemd-analyze", "verify", join(OPS, "sundial.service")]);
    assert.equal([code, stdout, stderr], [0, "", ""]);
  },
);

testThatNeeds(
  isInstalled("promtool", ["--version"]) ? undefined : lackOf(["prometheus"]),
  "alerts are raised when they should be, and not otherwise",
  async () => {
    const { code, stdout, stderr } = await run([
      ...["promtool", "test", "rules"],
      join(ROOT, "test/ops/alerts.yaml"),
    ]);
    assert.is(code, 0, `${stdout}${stderr}`);
  },
);

test("alerts and dashboard use metrics that docs/monitoring.md has, and a panel has a place of its own", () => {
  const known = new Set([...read("docs/monitoring.md").matchAll(/^\| `(\w+)/gm)].map(([, name]) => name));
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

/** Runs the commands at the top of kubernetes.yaml, and returns the directory that becomes the secret. */
async function makeSecret(text: string): Promise<string> {
  const cwd = scratchDirectory();
  for (const [, words] of text.matchAll(/^# +kv_client (cert .*)$/gm)) {
    const { code, stderr } = await run([process.execPath, KV_CLIENT, ...words!.split(" ")], { cwd });
    assert.is(code, 0, stderr);
  }
  return join(cwd, /--from-file=(\S+)/.exec(text)![1]!);
}

test("the first lines of kubernetes.yaml make certificates that all its servers can use", async () => {
  const text = read("ops/kubernetes.yaml");
  const secret = await makeSecret(text);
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

/** Asks as a kubelet does: by IP address, without showing or checking a certificate. */
function probe(host: string, path: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    get({ host, port: 9101, path, rejectUnauthorized: false, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    ).on("error", () => resolve(undefined));
  });
}

testThatNeeds(lack, "the command of the StatefulSet forms a cluster that passes its probes", async () => {
  const text = read("ops/kubernetes.yaml");
  const secret = await makeSecret(text);
  // The pods share one network here, so each listens on a loopback address of its own.
  const hosts = ["127.0.1.1", "127.0.1.2", "127.0.1.3"];
  const names = join(scratchDirectory(), "hosts");
  writeFileSync(
    names,
    `127.0.0.1 localhost\n${hosts.map((host, i) => `${host} sundial-${i}.sundial\n`).join("")}`,
  );
  assert.is((await run(["mount", "--bind", names, "/etc/hosts"])).code, 0);
  const line = /- >-\n(.*?)\n +ports:/s.exec(text)![1]!.replace(/\s+/g, " ").replace("=/certs", `=${secret}`);
  const pods = hosts.map((host, i) => {
    const command = line.replaceAll("0.0.0.0", host).replace("=/data", `=${scratchDirectory()}`);
    return start(["/bin/sh", "-c", command], { env: { PATH, HOSTNAME: `sundial-${i}` } });
  });
  const paths = [...text.matchAll(/httpGet: \{ path: (\S+),/g)].map(([, path]) => path!);
  assert.is(paths.length, 2);
  for (const host of hosts)
    for (const path of paths)
      await eventually(`${host} passes ${path}`, async () => (await probe(host, path)) === 200 || undefined);
  for (const pod of pods) {
    pod.process.kill("SIGTERM");
    const { code, stderr } = await pod.ended;
    assert.is(code, 0, stderr);
    for (const logged of stderr.trimEnd().split("\n")) JSON.parse(logged);
  }
});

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
