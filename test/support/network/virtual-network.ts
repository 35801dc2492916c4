import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { type LinkShape, LOCAL_LINK } from "./link-shape.ts";
import { Router } from "./router.ts";

/** The number of the host on which this process runs. */
const CLIENTS = 0;

export type Undo = () => void;

/**
 * Hosts that each have a network namespace, with a link between every two of them. Call `enterNamespaces`
 * first, so that everything disappears with the process. A process can have only one network.
 */
export class VirtualNetwork {
  /** The host of this process, and therefore of a test's clients. */
  readonly clients: VirtualHost;
  readonly hosts: VirtualHost[] = [];
  readonly shape: LinkShape;
  private readonly router = new Router();

  /**
   * @param shape  the initial shape of all links, including the links to the clients
   * @throws Error if the machine lacks something; see `lackOfRouter`
   */
  constructor(size: number = 0, shape: LinkShape = LOCAL_LINK) {
    this.shape = shape;
    // ip(8) keeps its namespaces in /run. The new mount protects the machine's own /run.
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", "/run"], { stdio: "pipe" });
    mkdirSync("/run/netns");
    this.clients = new VirtualHost(this.router, CLIENTS);
    this.addHosts(size);
  }

  /** Returns the host with this index, and creates it if necessary. */
  host(index: number): VirtualHost {
    while (this.hosts.length <= index) {
      const host = new VirtualHost(this.router, this.hosts.length + 1);
      for (const other of [this.clients, ...this.hosts]) this.shapeLinks([host, other], this.shape);
      this.hosts.push(host);
    }
    return this.hosts[index]!;
  }

  addHosts(count: number): VirtualHost[] {
    return Array.from({ length: count }, () => this.host(this.hosts.length));
  }

  /** Changes all links between `hosts`. Open connections stay open. Undoing it restores the initial shape. */
  shapeLinks(hosts: readonly VirtualHost[], { rttMs, mbit = 0, lossPercent = 0 }: LinkShape): Undo {
    for (const [from, to] of directions(hosts))
      this.router.execute("shape", from, to, rttMs / 2, mbit, lossPercent / 100);
    return () => void this.shapeLinks(hosts, this.shape);
  }

  /** Silently drops the open connections between `hosts`, like a firewall that has restarted. New connections work. */
  dropConnections(hosts: readonly VirtualHost[]): Undo {
    for (const [from, to] of directions(hosts)) this.router.execute("forget", from, to, 1);
    return () => {
      for (const [from, to] of directions(hosts)) this.router.execute("forget", from, to, 0);
    };
  }
}

function* directions(hosts: readonly VirtualHost[]): Generator<[from: number, to: number]> {
  for (const from of hosts) {
    for (const to of hosts) if (from !== to) yield [from.number, to.number];
  }
}

/** One machine of the network, as far as its processes can tell. */
export class VirtualHost {
  readonly number: number;
  readonly address: string;
  /** The prefix of a command that runs on this host. */
  readonly wrapper: readonly string[] = [];
  private readonly router: Router;

  constructor(router: Router, number: number) {
    this.router = router;
    this.number = number;
    this.address = `10.77.${number}.1`;
    if (number !== CLIENTS) {
      execFileSync("ip", ["netns", "add", `sundial${number}`], { stdio: "pipe" });
      this.wrapper = ["nsenter", `--net=/run/netns/sundial${number}`, "--"];
    }
    router.execute("attach", number);
    const setup = [
      "link set lo up",
      `addr add ${this.address}/16 dev wan`,
      "link set wan up txqueuelen 10000",
    ];
    // A link can change its shape, so TCP must not reuse the measurements of earlier connections.
    const script = "ip -batch - && echo 1 > /proc/sys/net/ipv4/tcp_no_metrics_save";
    const [program, ...args] = [...this.wrapper, "sh", "-c", script];
    execFileSync(program!, args, { input: setup.join("\n"), stdio: "pipe" });
  }

  /** Loses all packets that come from `other`. Packets in the opposite direction still arrive. */
  loseFrom(other: VirtualHost): Undo {
    this.router.execute("cut", other.number, this.number, 1);
    return () => void this.router.execute("cut", other.number, this.number, -1);
  }

  /** The total TCP payload that this host has received from `other`. */
  bytesFrom(other: VirtualHost): number {
    return this.router.execute("count", other.number, this.number);
  }
}
