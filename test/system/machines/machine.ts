/** Debian machines in namespaces. They share one network, which has no route to anywhere else. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Outcome, type RunningProgram, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { outputOf } from "../../support/installed-package.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

export const PATIENCE_MS = 300_000;
export const NAMES: readonly string[] = ["db1", "db2", "db3"];

const BRIDGE = "machines";
const addressOf = (name: string): string => `10.75.0.${NAMES.indexOf(name) + 1}`;
const HOSTS = `127.0.0.1 localhost\n${NAMES.map((name) => `${addressOf(name)} ${name}\n`).join("")}`;

export interface MachineParts {
  /** The root file system, which the machines do not change. */
  readonly debian: string;
  /** The working directory of all commands. It stands in for copying files between machines. */
  readonly shared: string;
  /** The directory for the machines' own files. */
  readonly disks: string;
  readonly controlGroup: string;
}

/** Creates the network, and connects this process to it. Needs `enterNamespaces`. */
export async function createNetwork(): Promise<void> {
  const hosts = join(scratchDirectory(), "hosts");
  writeFileSync(hosts, HOSTS);
  await outputOf(["mount", "--bind", hosts, "/etc/hosts"]);
  await outputOf(["ip", "link", "add", BRIDGE, "up", "address", "02:75:00:00:00:fe", "type", "bridge"]);
  await outputOf(["ip", "address", "add", "10.75.0.254/24", "dev", BRIDGE]);
}

export class Machine {
  readonly name: string;
  readonly address: string;
  private readonly parts: MachineParts;
  private readonly disk: string;
  private running: { readonly launcher: RunningProgram; readonly systemd: number } | undefined;
  private boots = 0;

  constructor(name: string, parts: MachineParts) {
    this.name = name;
    this.address = addressOf(name);
    this.parts = parts;
    this.disk = join(parts.disks, name);
    const etc = join(this.disk, "changes/etc");
    mkdirSync(etc, { recursive: true });
    writeFileSync(join(etc, "hostname"), `${name}\n`);
    writeFileSync(join(etc, "machine-id"), "");
    writeFileSync(join(etc, "resolv.conf"), "");
    // Debian's installer maps the machine's own name to a loopback address.
    writeFileSync(join(etc, "hosts"), HOSTS.replace(this.address, "127.0.1.1"));
  }

  /** Starts systemd. The machine has only a loopback network until `connect` is called. */
  async boot(): Promise<void> {
    const { debian, shared, controlGroup } = this.parts;
    const group = join(controlGroup, `${this.name}-${++this.boots}`);
    mkdirSync(group);
    const launcher = start([
      ...["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group],
      ...["unshare", "--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "--kill-child"],
      ...["sh", join(import.meta.dirname, "boot.sh"), debian, this.disk, shared],
    ]);
    // Wait for systemd, because until then the process still has the host's file system.
    const systemd = await eventually(`${this.name} boots`, () => {
      const child = Number(readFileSync(`/proc/${launcher.pid}/task/${launcher.pid}/children`, "utf8"));
      return readFileSync(`/proc/${child}/comm`, "utf8") === "systemd\n" ? child : undefined;
    }).catch((cause: unknown) => {
      throw new Error(`${this.name} does not boot: ${launcher.stderr()}`, { cause });
    });
    this.running = { launcher, systemd };
    await this.until("systemctl is-active basic.target");
  }

  async connect(): Promise<void> {
    const link = `${this.name}-${this.boots}`;
    const mac = `02:75:00:00:00:0${NAMES.indexOf(this.name) + 1}`;
    const peer = ["peer", "name", "eth0", "address", mac, "netns", String(this.running!.systemd)];
    await outputOf(["ip", "link", "add", link, "up", "master", BRIDGE, "type", "veth", ...peer]);
    await this.run(`ip address add ${this.address}/24 dev eth0 && ip link set eth0 up`);
  }

  /** Ends all of the machine's processes at once. */
  async cutPower(): Promise<void> {
    if (this.running === undefined) return;
    const { launcher, systemd } = this.running;
    this.running = undefined;
    process.kill(systemd, "SIGKILL");
    await launcher.ended;
  }

  /** Runs a script as root, and returns its standard output. The script ends at the first command that fails. */
  async run(script: string): Promise<string> {
    return (await outputOf(this.commandFor(script))).trim();
  }

  attempt(script: string): Promise<Outcome> {
    return run(this.commandFor(script));
  }

  /** Repeats a script until it succeeds. */
  until(script: string, patienceMs: number = PATIENCE_MS): Promise<string> {
    return eventually(`on ${this.name}: ${script}`, () => this.run(script), patienceMs);
  }

  /** Waits until the server has logged a matching line, and returns the last such line. */
  logs(pattern: string): Promise<string> {
    return this.until(`journalctl --unit=sundial --output=cat | grep -E -e '${pattern}' | tail -1`);
  }

  private commandFor(script: string): string[] {
    const namespaces = ["--mount", "--pid", "--net", "--uts", "--ipc", "--root", "--wd"];
    return [
      ...["nsenter", `--target=${this.running!.systemd}`, ...namespaces],
      ...["/usr/bin/env", "-i", "-C", "/shared", "PATH=/usr/sbin:/usr/bin", "HOME=/root"],
      ...["bash", "-eo", "pipefail", "-c", script],
    ];
  }
}
