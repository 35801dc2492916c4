/**
 * Metrics for the faults that a test cannot cause from outside in reasonable time, such as an internal error. Each is
 * injected into the measurements from which a server builds `/metrics`.
 */
import { expose } from "../../../../src/kv/front/monitor/exposition.ts";
import {
  type DataHoldings,
  familiesOf,
  type ProcessHoldings,
} from "../../../../src/kv/front/monitor/families.ts";
import { Meters } from "../../../../src/kv/front/monitor/meters.ts";
import { resourceFamilies } from "../../../../src/kv/front/monitor/resource-families.ts";
import type { ResourceReading } from "../../../../src/kv/front/monitor/resource-watch.ts";
import * as generated from "../../../../src/kv/gen/kv.ts";
import { Unanswered } from "../../../../src/oncrpc/procedure.ts";
import { callContext } from "../../../support/call-context.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";
import type { Target } from "./released-rules.ts";

export interface InjectedFault {
  readonly alarms?: number;
  readonly holdings?: Partial<ProcessHoldings & DataHoldings>;
  readonly resources?: readonly ResourceReading[];
  readonly measure?: (meters: Meters) => void;
}

const HEALTHY: ProcessHoldings & DataHoldings = {
  connections: 1,
  processorMs: 0,
  busyMs: 0,
  certificateEndMs: 9e12,
  expiringClients: [],
  keyMemoryBytes: 0,
  keyMemoryLimitBytes: 100,
  storeFileBytes: 0,
  logFileBytes: 0,
  diskFreeBytes: 1e12,
  diskPendingMs: 0,
};

/** The faults that are no alarm, by the alert that covers them. */
export const INJECTED_FAULTS: Readonly<Record<string, InjectedFault>> = {
  SundialFaults: { measure: (meters) => meters.counterOf("put").ended(0, Unanswered.FAILED, callContext()) },
  SundialSlowDisk: { measure: (meters) => meters.logSyncs.observe(2_000) },
  SundialBusy: { holdings: { busyMs: 59_000 } },
  SundialKeyMemorySoonUsed: { holdings: { keyMemoryBytes: 90 } },
  SundialResourceSoonUsed: {
    resources: [{ name: "leases", used: 90, limit: 100, refusing: false, holder: null, refusals: 0 }],
  },
  SundialWritesWait: { measure: (meters) => meters.writeWaits.ofEngine("replication", 30_000) },
  SundialAuditLinesDropped: {
    measure: (meters) => {
      meters.droppedAuditLines += 1;
    },
  },
};

/** The alarms whose constant in `idl/kv.x` has another name than their label. */
const CONSTANTS: Readonly<Record<string, string>> = {
  store_differs: "differs",
  authority_ends: "authority",
  certificate_ends: "certificate",
};

/** @param label  an alarm as the release's rules name it */
export function alarmFault(label: string): InjectedFault {
  return { alarms: Reflect.get(generated, `KV_ALARM_${(CONSTANTS[label] ?? label).toUpperCase()}`) };
}

/** @param healthy  the status of a running server */
export async function targetWith(fault: InjectedFault, healthy: generated.KvStatusRes): Promise<Target> {
  const metrics = async ({
    alarms = 0,
    holdings,
    resources = [],
    measure,
  }: InjectedFault): Promise<string> => {
    const meters = new Meters(new ProcessClock(new SimulatedClock(), 0));
    measure?.(meters);
    const status = { ...healthy, status: { ...healthy.status, alarms } };
    const families = familiesOf({ meters, status, settings: [], holdings: { ...HEALTHY, ...holdings } });
    return (await expose([...families, ...resourceFamilies(resources)], false)).text;
  };
  return { before: await metrics({}), text: await metrics(fault) };
}
