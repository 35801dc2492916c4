/** Measures what a phase costs the servers and the quiet client. */
import { type JobResult, prepareClient } from "../harness/fairness-client.ts";
import { type DiskReads, diskReads } from "../harness/machine.ts";
import { percentile } from "../harness/percentile.ts";
import type { Outcome, Phase, Run } from "./phases.ts";
import { QUIET_JOB } from "./subject.ts";

/** Alarms are counted in the log, because a server that is stalled answers no request for its status. */
const HUNG_DISK_LINE = /the disk does not respond/g;

export interface Measurement {
  readonly outcome: Outcome;
  readonly quietClient: JobResult;
  readonly putP99Ms: number;
  readonly getP99Ms: number;
  readonly hungDiskAlarms: number;
  /** The reads of the server that led when the phase began. The clients call this server. */
  readonly leader: DiskReads;
  readonly followers: readonly DiskReads[];
}

export async function measure(run: Run, phase: Phase): Promise<Measurement> {
  const { workspace, cluster } = run;
  const leader = await cluster.servers.leader();
  const address = cluster.servers.addresses.split(",")[leader]!;
  const work = await phase.prepare(run, address);
  const client = await prepareClient(workspace, cluster.quietClient(address), QUIET_JOB);
  const countAlarms = (): number => workspace.output().match(HUNG_DISK_LINE)?.length ?? 0;
  const earlierAlarms = countAlarms();
  const before = cluster.servers.pids.map(diskReads);

  client.start();
  const outcome = await work().catch((error: unknown) => {
    process.exitCode = 1;
    return { text: `FAILED (${error})` };
  });
  const reads = cluster.servers.pids.map((pid, server) => difference(diskReads(pid), before[server]!));
  const quietClient = await client.finish();

  const putsMs = quietClient.latenciesMs!.filter((_, call) => call % 2 === 0);
  const getsMs = quietClient.latenciesMs!.filter((_, call) => call % 2 === 1);
  return {
    outcome,
    quietClient,
    putP99Ms: percentile(putsMs, 99) ?? Number.NaN,
    getP99Ms: percentile(getsMs, 99) ?? Number.NaN,
    hungDiskAlarms: countAlarms() - earlierAlarms,
    leader: reads[leader]!,
    followers: reads.filter((_, server) => server !== leader),
  };
}

function difference(after: DiskReads, before: DiskReads): DiskReads {
  return {
    bytes: after.bytes - before.bytes,
    faults: after.faults - before.faults,
    mainThreadFaults: after.mainThreadFaults - before.mainThreadFaults,
  };
}
