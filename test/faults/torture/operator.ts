import { setTimeout as sleep } from "node:timers/promises";
import { ExitCode } from "../../../src/cli/exit-codes.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import type { Ground } from "./ground.ts";

/** Between two looks at the members. */
const LOOK_MS = 200;

/** What `kv_client --output=json member list` says of each. */
interface ListedMember {
  readonly server: number;
  readonly standing: "voter" | "learner" | "joining";
}

/**
 * Somebody who changes the members by the commands of docs/operations/cluster.md alone. While other things go wrong the
 * cluster may not be able to carry one out: then it is given again.
 */
export class Operator {
  private readonly cluster: RealCluster;

  constructor(cluster: RealCluster) {
    this.cluster = cluster;
  }

  /** Adds a server, and starts it as the command says. It counts as one of the cluster when it has succeeded another. */
  async add(ground: Ground): Promise<RealServer> {
    const { host = "localhost", port } = ground.seat;
    const printed = await this.insist("member", "add", `${host}:${port}`);
    const server = this.cluster.newcomer(printed, ground.seat);
    this.cluster.outsiders.push(server);
    server.start();
    return server;
  }

  /** @returns whether the server votes before the patience is over */
  async seesVoting({ id }: RealServer, patienceMs: number): Promise<boolean> {
    const votes = async (): Promise<true | undefined> => {
      const members = JSON.parse(await this.command("--output=json", "member", "list")) as ListedMember[];
      if (members.some(({ server, standing }) => server === id && standing === "voter")) return true;
      await sleep(LOOK_MS);
      return undefined;
    };
    return await eventually(`server ${id} votes`, votes, patienceMs).catch((error: unknown) => {
      if (error instanceof HopelessError) throw error;
      return false;
    });
  }

  /**
   * Gives a command until it is carried out.
   * @throws Error with what it said last, when that takes longer than all that may be in its way
   */
  async insist(...args: readonly string[]): Promise<string> {
    const what = `kv_client ${args.join(" ")}`;
    return await eventually(what, () => this.command(...args)).catch((error: Error) => {
      const { cause } = error;
      throw cause instanceof Error ? new Error(`${error.message}: ${cause.message}`, { cause }) : error;
    });
  }

  /**
   * Gives a command once.
   * @throws Error when the cluster cannot carry it out now
   * @throws HopelessError when it never will
   */
  async command(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.cluster.kvClient(...args);
    if (code === ExitCode.DONE) return stdout;
    // A change that could cost the cluster its majority is refused for as long as it could.
    const isForNow = code === ExitCode.UNAVAILABLE || code === ExitCode.REFUSED;
    const story = `exit code ${code}, ${stderr.trim()}`;
    throw isForNow ? new Error(story) : new HopelessError(`kv_client ${args.join(" ")}: ${story}`);
  }
}
