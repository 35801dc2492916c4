/** The manual's procedures, one after another on the same three machines. `main.ts` starts this program. */
import { chmodSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { certificates, KvClient } from "../../../src/kv/index.ts";
import { MANIFEST } from "../../../tools/manifest.ts";
import { eventually } from "../../support/eventually.ts";
import { outputOf } from "../../support/installed-package.ts";
import { commandsUnder } from "../../support/manual.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { createNetwork, Machine, NAMES, PATIENCE_MS } from "./machine.ts";

const lack = enterNamespaces();
if (lack !== undefined) throw new Error(lack);

const [debian, previousDeb, currentDeb, controlGroup] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
];
const shared = scratchDirectory();
// The disks are in memory, because dpkg syncs each of the package's thousands of files.
const disks = scratchDirectory();
await outputOf(["mount", "-t", "tmpfs", "tmpfs", disks]);
const machines = NAMES.map((name) => new Machine(name, { debian, shared, disks, controlGroup }));
const [db1, db2, db3] = machines as [Machine, Machine, Machine];

const CERTIFICATES = commandsUnder("Certificates")[0]!;
const VARIABLES = /^export .*\n/m.exec(CERTIFICATES)![0];
/** With the Debian package, the manual skips the first three commands. */
const CONFIGURE = commandsUnder("systemd")[0]!.split("\n").slice(3).join("\n");
const ENVIRONMENT = "/etc/sundial/server.env";
const LATE_MS = process.env["SUNDIAL_REAL_TIME"] === "1" ? 600_000 : 0;

/** The keys whose writes were acknowledged. */
const written: string[] = [];

const onAll = (action: (machine: Machine) => Promise<unknown>): Promise<unknown> =>
  Promise.all(machines.map(action));
const asAdmin = (script: string): Promise<string> => db1.run(`${VARIABLES}${script}`);
const isHealthy = (): Promise<string> => db1.until(`${VARIABLES}kv_client status --check`);
const property = (machine: Machine, name: string): Promise<string> =>
  machine.run(`systemctl show --value --property=${name} sundial`);
const addFlags = (machine: Machine, flags: string): Promise<string> =>
  machine.run(`sed -i '/^FLAGS=/s|$| ${flags}|' ${ENVIRONMENT}`);
/** Copies a directory of certificates to the name that the manual uses on the machines. */
const copyCertificates = (name: string): Promise<string> => db1.run(`cp -rT certs/${name} ${name}-certs`);

function configure(machine: Machine): Promise<string> {
  return machine.run(CONFIGURE.replace(/db1(?=-certs)|(?<=--advertise=)db1/g, machine.name));
}

function metricsOf({ name }: Machine): Promise<string> {
  const tls = "--cacert certs/ca.crt --cert certs/admin/client.crt --key certs/admin/client.key";
  return (name === "db1" ? db2 : db1).run(`curl --silent --fail ${tls} https://${name}:9101/metrics`);
}

async function withClient(use: (kv: KvClient) => Promise<unknown>): Promise<void> {
  const servers = NAMES.map((name) => `${name}:9001`);
  const kv = new KvClient({
    servers,
    transport: certificates(join(shared, "certs/admin")),
    timeoutMs: 120_000,
  });
  await use(kv).finally(() => kv.close());
}

async function write(kv: KvClient): Promise<void> {
  const key = `key/${written.length}`;
  await kv.put(key, key);
  written.push(key);
}

async function hasAllWrites(): Promise<void> {
  await isHealthy();
  assert.equal((await asAdmin("kv_client --timeout=60s ls key/")).split("\n").sort(), written.toSorted());
}

/** Runs the `member` commands that a waiting server logs, exactly as they appear there. */
async function followLog(machine: Machine): Promise<void> {
  const line = await machine.logs("waiting to be added.*member add");
  assert.match(line, "SUNDIAL_CERTS");
  for (const [, command] of line.matchAll(/"(kv_client \S+ member [^"]+)"/g))
    await db1.until(`${VARIABLES}${command}`);
}

async function installPrevious(): Promise<void> {
  await onAll(async (machine) => {
    await machine.boot();
    await machine.connect();
    assert.is(await machine.run("cat /proc/1/comm; ip route show default"), "systemd");
    await machine.run("apt-get install --yes ./previous.deb");
  });
  await db1.run(CERTIFICATES);
  for (const name of NAMES) await copyCertificates(name);
  await onAll(configure);
  await isHealthy();
  await asAdmin("kv_client --timeout=60s access grant user:admin admin");
}

function upgrade(): Promise<void> {
  return withClient(async (kv) => {
    let isUpgrading = true;
    const writing = async (): Promise<void> => {
      while (isUpgrading) await write(kv).then(() => new Promise((resolve) => setTimeout(resolve, 50)));
    };
    const upgrading = async (): Promise<void> => {
      for (const machine of machines) {
        const flags = await machine.run(`cat ${ENVIRONMENT}`);
        await machine.run("apt-get install --yes ./current.deb");
        assert.is(await machine.run(`cat ${ENVIRONMENT}`), flags);
        await db1.until(
          `${VARIABLES}kv_client status | grep -E '${machine.name}:9001 +(leader|follower) .* ${MANIFEST.version} '`,
        );
        const before = written.length;
        await eventually("writes continue", () => written.length > before + 5 || undefined, PATIENCE_MS);
      }
    };
    await Promise.all([writing(), upgrading().finally(() => (isUpgrading = false))]);
    await hasAllWrites();
    console.log(`  ${written.length} writes, none failed or lost`);
  });
}

/** db1 has the manual's flags, db2 needs its address, and db3 needs DNS. */
async function lateNetwork(): Promise<void> {
  await onAll((machine) => machine.run(`cp ${ENVIRONMENT} /etc/hosts /root/`));
  await addFlags(db2, `--host=${db2.address}`);
  await addFlags(db3, "--host=db3 --http=db3:9101");
  await db3.run("sed -i /db3/d /etc/hosts");
  await onAll((machine) => machine.cutPower());
  await onAll((machine) => machine.boot());
  const lateUntilMs = performance.now() + LATE_MS;
  await db2.logs("EADDRNOTAVAIL.*when the network is up");
  await db3.logs("when DNS resolves the name");
  await new Promise((resolve) => setTimeout(resolve, lateUntilMs - performance.now()));
  // The unit must not give up after ten starts.
  for (const machine of [db2, db3])
    await machine.until("sleep 1; test $(systemctl show --value --property=NRestarts sundial) -gt 11");
  await onAll((machine) => machine.connect());
  await db3.run(`echo ${db3.address} db3 >>/etc/hosts`);
  await hasAllWrites();
  console.log(`  db2 was restarted ${await property(db2, "NRestarts")} times`);

  await db3.run("cp /root/hosts /etc/ && systemctl restart sundial");
  await db3.logs("--http: db3 resolves to the loopback address 127.0.1.1");
  for (const machine of [db3, db2]) {
    await machine.run("cp /root/server.env /etc/sundial/ && systemctl restart sundial");
    await isHealthy();
  }
}

async function renewal(): Promise<void> {
  const [create, install] = commandsUnder("Renewing a server's certificate");
  const pid = await property(db1, "MainPID");
  await asAdmin(create!);
  await copyCertificates("db1");
  await db1.run("install --mode=0600 --target-directory=/etc/sundial/certs db1-certs/*");
  await db1.logs("cannot be used.*permission denied.*chown");
  const { code, stdout, stderr } = await db1.attempt(`${VARIABLES}kv_client --timeout=60s status --check`);
  assert.is(code, 1);
  assert.match(`${stdout}${stderr}`, "Server 1 has unusable certificate files");
  assert.match(await metricsOf(db1), 'sundial_alarm{alarm="certificate_files"} 1');
  await db1.run(install!);
  await db1.logs("new certificates in /etc/sundial/certs");
  await isHealthy();
  assert.is(await property(db1, "MainPID"), pid);
}

async function permanentError(): Promise<void> {
  await db2.run("chown root /etc/sundial/certs/server.key");
  const { code, stderr } = await db2.attempt("apt-get install --yes --reinstall ./current.deb 1>&2");
  assert.is.not(code, 0);
  assert.match(stderr, "do not upgrade another machine yet");
  assert.equal([await property(db2, "ActiveState"), await property(db2, "ExecMainStatus")], ["failed", "2"]);
  await db2.logs("server.key cannot be read.*chown -R USER /etc/sundial/certs");
  await db2.run(`chown -R sundial /etc/sundial/certs; ${/'(systemctl start .*)'/.exec(stderr)![1]}`);
  await isHealthy();
}

async function otherDataDirectory(): Promise<void> {
  await addFlags(db3, "--data-dir=/srv/sundial");
  await db3.run("! systemctl restart sundial");
  await db3.logs("/srv/sundial.*read-only.*ReadWritePaths");
  await db3.run(`${commandsUnder("Another data directory")[0]}systemctl start sundial`);
  await hasAllWrites();
  assert.is(await db3.run("test -s /srv/sundial/identity.json && ls -A /var/lib/sundial"), "");
}

async function backups(): Promise<void> {
  await asAdmin(commandsUnder("Nightly backups", "operations/backup.md")[1]!);
  await copyCertificates("backup");
  await db2.run(commandsUnder("With systemd", "operations/backup.md")[0]!);
  await db2.run("sed -i s/KEEP=7/KEEP=2/ /etc/sundial/backup.env");
  await withClient(write);
  await db2.run("systemctl start sundial-backup");
  await withClient(write);
  // The timer itself makes up for a night that it has missed.
  const before = await db2.run("ls /var/lib/sundial-backup/*.sundial");
  await db2.run(`systemctl stop sundial-backup.timer
    touch --date='2 days ago' /var/lib/systemd/timers/stamp-sundial-backup.timer
    systemctl start sundial-backup.timer`);
  await db2.until("journalctl --unit=sundial-backup | grep 'deleted /var/lib/sundial-backup/'");
  await db2.until("test $(systemctl show --value --property=ActiveState sundial-backup) = inactive");
  const [older, newest, ...others] = (await db2.run("ls /var/lib/sundial-backup/*.sundial")).split("\n");
  assert.equal([older, others], [before.split("\n")[1], []]);
  const asNobody = "setpriv --reuid=nobody --regid=nogroup --clear-groups";
  const metrics = await db2.run(`${asNobody} cat /var/lib/sundial-backup/sundial-backup.prom`);
  assert.match(
    metrics,
    /^sundial_backup_timestamp_seconds\{directory="\/var\/lib\/sundial-backup"\} \d{10}$/m,
  );
  await db2.run(`cp ${newest} restore.sundial && ! ${asNobody} cat ${newest}`);
}

async function drill(): Promise<void> {
  const [restore, cleanUp] = commandsUnder("A restore drill", "operations/backup.md");
  const liveState = "kv_client --timeout=60s member list | cut -c1-24; kv_client --timeout=60s count";
  const before = await asAdmin(liveState);
  const output = await asAdmin(`backup=restore.sundial\n${restore}${cleanUp}`);
  assert.is(output.split("\n").at(-1), String(written.length));
  assert.is(await asAdmin(liveState), before);
}

async function restore(): Promise<void> {
  const [variable, , replace, cleanUp] = commandsUnder("Recovering from a lost quorum with systemd");
  const dataOf = (machine: Machine): string => (machine === db3 ? "data=/srv/sundial\n" : variable!);
  await asAdmin("kv_client --timeout=60s put key/after-the-backup lost");
  await db2.run(`sed -i '/^FLAGS=/s/=\\(.*\\)/="\\1"/' ${ENVIRONMENT}`);
  await onAll((machine) => machine.run("systemctl stop sundial"));
  await db1.run("rm -r /var/lib/sundial");
  await onAll((machine) => machine.run(`${dataOf(machine)}${replace}`));
  await isHealthy();
  await onAll((machine) => machine.run(`${dataOf(machine)}${cleanUp}systemctl restart sundial`));
  await hasAllWrites();
}

async function lostDisk(): Promise<void> {
  await db2.run("systemctl stop sundial && rm -r /var/lib/sundial && systemctl start sundial");
  await followLog(db2);
  await db2.logs("joined the cluster.*4@db2:9001");
  await hasAllWrites();
}

async function purge(): Promise<void> {
  await onAll((machine) =>
    machine.run(`apt-get purge --yes sundial-kv
      test -z "$(systemctl list-units --plain --no-legend --state=active,activating 'sundial*')"
      test -z "$(find /etc/systemd/system /usr/lib /usr/bin -name '*sundial*' ! -name sundial.service.d)"
      test "$(ls /etc/sundial | grep -v certs)" = ''
      test -s /etc/sundial/certs/server.key`),
  );
  await db2.run("test -s /var/lib/sundial/identity.json && ls /var/lib/sundial-backup/*.sundial");
}

async function installAndGrow(): Promise<void> {
  await onAll((machine) =>
    machine.run(`rm -rf /var/lib/sundial /srv/sundial /etc/systemd/system/sundial.service.d /var/log/journal/*
      systemctl restart systemd-journald
      apt-get install --yes ./current.deb
      test $(systemctl is-active sundial) = inactive`),
  );
  await db1.run("systemctl enable --now sundial && kv_client --timeout=60s put key/first value");
  await configure(db1).catch(() => {});
  await db1.logs("a cluster of this server alone.*member update 1 db1:9001");
  assert.is(await property(db1, "ExecMainStatus"), "4");
  await db1.run(`cp /usr/lib/sundial-kv/ops/server.env ${ENVIRONMENT} && systemctl start sundial`);
  await asAdmin(commandsUnder("A cluster of this server alone", "operations/troubleshooting.md")[0]!);
  await configure(db1);
  for (const machine of [db2, db3]) {
    await configure(machine);
    await followLog(machine);
    await machine.logs("joined the cluster");
  }
  await db1.until(`${VARIABLES}test $(kv_client member list | grep -cE 'leader|voter') = 3`);
  written.splice(0, written.length, "key/first");
  await hasAllWrites();
}

const PROCEDURES: Readonly<Record<string, () => Promise<void>>> = {
  "the latest release is installed": installPrevious,
  "the package is upgraded during writes": upgrade,
  "the servers come back after a power cut with a late network": lateNetwork,
  "a failed renewal raises an alarm until it is repeated correctly": renewal,
  "a permanent error stops the service and the installation": permanentError,
  "the data moves out of /var/lib": otherDataDirectory,
  "the timer makes backups, and keeps the newest": backups,
  "the drill reads a backup with permissions": drill,
  "a backup is restored, also with quoted flags": restore,
  "a lost disk is replaced with the commands in the log": lostDisk,
  "a purge keeps the data, the backups and the certificates": purge,
  "a new installation starts alone, and grows to three servers": installAndGrow,
};

// apt reads the packages as an unprivileged user.
chmodSync(shared, 0o755);
copyFileSync(previousDeb, join(shared, "previous.deb"));
copyFileSync(currentDeb, join(shared, "current.deb"));
await createNetwork();
try {
  for (const [name, procedure] of Object.entries(PROCEDURES)) {
    const startMs = performance.now();
    await procedure();
    console.log(`ok: ${name} (${Math.round((performance.now() - startMs) / 1_000)} s)`);
  }
} catch (error) {
  process.exitCode = 1;
  console.error(error);
  for (const machine of machines) {
    const log = await machine.run("journalctl --unit='sundial*' --lines=25").catch(() => "no log");
    console.error(`\n${machine.name}:\n${log}`);
  }
} finally {
  await onAll((machine) => machine.cutPower());
  await outputOf(["umount", "--lazy", disks]);
}
