import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { KvStanding } from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealCluster, Seat } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import type { Certificates } from "./certificates.ts";
import type { Jobs } from "./jobs.ts";
import type { Waits } from "./waits.ts";

/** A run has about this many restarts and backups, unless they would be less than `STEP_MIN_MS` apart. */
const STEPS = 60;
const STEP_MIN_MS = 10_000;
const DOWNTIME_MAX_MS = 4_000;
const CATCH_UP_MS = 600_000;
/**
 * The renewal starts this long before the certificates expire. No server is restarted in between, so connections with the
 * old certificates are still open when they expire.
 */
const RENEWAL_LEAD_MS = 30_000;
/** Servers close the connections of an expired certificate within this time. */
const EXPIRY_NOTICED_MS = 3_000;

export interface OperatorParts {
  readonly cluster: RealCluster;
  readonly seats: readonly Seat[];
  /** The server that is not restarted after the upgrade. */
  readonly steady: RealServer;
  readonly kv: KvClient;
  readonly certificates: Certificates;
  readonly jobs: Pick<Jobs, "waitForRound">;
  readonly waits: Pick<Waits, "planned">;
  readonly random: () => number;
  readonly onProgress: (text: string) => void;
}

/** Moves the leadership, upgrades, restarts and replaces servers, makes backups and renews the certificates. */
export class Operator {
  /** How often each step was completed, by its description. */
  readonly done: Map<string, number> = new Map();
  private readonly parts: OperatorParts;
  private readonly backups = scratchDirectory();
  /** The steps that remain of the current round. Each round has every step once, in random order. */
  private remaining: (() => Promise<void>)[] = [];
  private completedRounds = 0;

  constructor(parts: OperatorParts) {
    this.parts = parts;
  }

  /** Replaces the servers' program with this repository's, one server at a time. */
  async upgrade(): Promise<void> {
    const { cluster, waits, jobs } = this.parts;
    for (const server of cluster.servers) {
      await waits.planned(async () => {
        await server.kill("SIGTERM");
        server.executable = KV_SERVER;
        server.start();
        await server.line(/following server|elected leader/);
        await this.checkStatus();
      });
      await jobs.waitForRound();
      this.count("upgrade of a server");
    }
  }

  /** @param endMs  the end of the run, in milliseconds since 1970 */
  async run(endMs: number): Promise<void> {
    const stepMs = Math.max(STEP_MIN_MS, (endMs - Date.now()) / STEPS);
    const { certificates } = this.parts;
    const renewalMs = certificates.firstExpiryMs - RENEWAL_LEAD_MS;
    if (Date.now() > renewalMs)
      throw new Error(
        "the start took until the renewal of the certificates; raise --minutes on a busy machine",
      );
    // The renewal does not wait for a slow step, because the certificates would expire meanwhile.
    const renewing = sleepUntil(renewalMs).then(() => certificates.distribute());
    await Promise.all([this.takeStepsUntil(renewalMs, stepMs), renewing]);
    await this.checkRenewal();
    await this.replaceMember();
    await this.takeStepsUntil(endMs, stepMs);
    // However slow the machine is, a run has one whole round, and so moves the leadership in both directions.
    while (this.completedRounds === 0) await this.takeStep();
    await this.parts.waits.planned(() => this.makeLeader(this.parts.steady));
  }

  /** Waits until `kv_client status --check` finds no problem. */
  async checkStatus(patienceMs?: number): Promise<void> {
    await eventually(
      "kv_client status --check succeeds",
      () => this.kvClient("status", "--check"),
      patienceMs,
    );
  }

  private async takeStepsUntil(endMs: number, stepMs: number): Promise<void> {
    while (Date.now() + stepMs <= endMs) await Promise.all([this.takeStep(), sleep(stepMs)]);
    await sleepUntil(endMs);
  }

  private async takeStep(): Promise<void> {
    if (this.remaining.length === 0) this.remaining = this.allSteps();
    const [step] = this.remaining.splice(Math.floor(this.parts.random() * this.remaining.length), 1);
    await step!();
    // The jobs must recover before the next step, or a busy machine could leave them without a working server.
    await this.parts.jobs.waitForRound();
    if (this.remaining.length === 0) this.completedRounds += 1;
  }

  private allSteps(): (() => Promise<void>)[] {
    const { waits } = this.parts;
    return [
      () => waits.planned(() => this.restart("leader", "SIGTERM")),
      () => waits.planned(() => this.restart("leader", "SIGKILL")),
      () => waits.planned(() => this.restart("follower", "SIGTERM")),
      () => waits.planned(() => this.restart("follower", "SIGKILL")),
      () => this.backUp(),
    ];
  }

  private async restart(role: "leader" | "follower", signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const { cluster, steady, random } = this.parts;
    const others = cluster.others(steady);
    const server = others[Math.floor(random() * others.length)]!;
    // The steady server leads while a follower restarts, and hands over before a leader restarts.
    await this.makeLeader(steady);
    if (role === "leader") await this.makeLeader(server);
    if (!server.isRunning) throw new Error(`server ${server.id} has ended by itself`);
    const { code } = await server.kill(signal);
    if (signal === "SIGTERM" && code !== 0)
      throw new Error(`server ${server.id} exited with ${code} on SIGTERM`);
    await sleep(random() * DOWNTIME_MAX_MS);
    server.start();
    // Reading the log is much cheaper than `leader`, which makes a TLS handshake with each server whenever it polls.
    await server.line(/following server|elected leader/);
    await cluster.leader();
    // The steady server often wins the election. It must also follow for a while after it has led.
    if (role === "leader") await this.makeLeader(others.find((other) => other !== server)!);
    this.count(`${signal} of a ${role}`);
  }

  /** Follows "Replacing a failed server" in docs/operations/cluster.md, for a server that has lost its disk. */
  private async replaceMember(): Promise<void> {
    const { cluster, seats, steady, kv, certificates, waits } = this.parts;
    const lost = cluster.servers.at(-1)!;
    await waits.planned(async () => {
      await this.makeLeader(steady);
      await lost.kill("SIGKILL");
    });
    for (const name of readdirSync(lost.dataDir)) rmSync(join(lost.dataDir, name), { recursive: true });
    await this.kvClient("member", "remove", String(lost.id));
    const successor = cluster.newcomer(await this.kvClient("member", "add", lost.address), seats.at(-1)!);
    successor.certs = certificates.client;
    cluster.outsiders.push(successor);
    cluster.succeed(lost, successor);
    successor.start();
    const isVoter = async (): Promise<boolean> => {
      const { members } = await kv.cluster.members();
      return members.find(({ server }) => server === successor.id)?.standing === KvStanding.KV_VOTER;
    };
    await eventually(`server ${successor.id} is a voter`, isVoter, CATCH_UP_MS);
    this.parts.onProgress("the new member is a voter");
    // A voter has the whole log, but still has to apply what was written during its snapshot.
    await this.checkStatus(CATCH_UP_MS);
    this.count("replacement of a member");
  }

  private async makeLeader(server: RealServer): Promise<void> {
    const { cluster, kv } = this.parts;
    await eventually(`server ${server.id} leads`, async () => {
      if ((await cluster.leader()) === server) return true;
      await kv.cluster.moveLeader(server.id);
      return undefined;
    });
  }

  private async backUp(): Promise<void> {
    const { revision } = await this.parts.kv.put("before-backup", "");
    const output = await this.kvClient("snapshot", "backup", this.backups, "--keep=2");
    const saved = Number(/^saved and verified .*: revision (\d+),/m.exec(output)?.[1]);
    if (!(saved >= revision)) throw new Error(`the backup lacks revision ${revision}: ${output}`);
    this.count("verified backup");
  }

  private async checkRenewal(): Promise<void> {
    const { cluster, certificates } = this.parts;
    await this.checkStatus();
    await sleepUntil(certificates.firstExpiryMs + EXPIRY_NOTICED_MS);
    const { code, stderr } = await cluster.kvClient(`--certs=${certificates.firstClient}`, "count");
    if (code === 0 || !stderr.includes("expired"))
      throw new Error(`kv_client exited with ${code} for the expired certificate: ${stderr}`);
    await this.checkStatus();
    this.count("renewal and expiry of the certificates");
  }

  /** Runs a command that must succeed, and returns its output. */
  private async kvClient(...args: readonly string[]): Promise<string> {
    const { cluster, certificates } = this.parts;
    const options = [`--certs=${certificates.client}`, "--timeout=30s"];
    const { code, stdout, stderr } = await cluster.kvClient(...options, ...args);
    if (code !== 0) throw new Error(`kv_client ${args.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  private count(step: string): void {
    this.done.set(step, (this.done.get(step) ?? 0) + 1);
    this.parts.onProgress(step);
  }
}

function sleepUntil(timeMs: number): Promise<void> {
  return sleep(Math.max(0, timeMs - Date.now()));
}
