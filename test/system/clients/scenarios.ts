/** How every client behaves, whatever its language. A language brings a driver, see `driver.ts`. */

import { test } from "uvu";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import { HAPROXY_MISSING } from "../../support/haproxy.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { Driver } from "./driver.ts";
import { CACHE_SCENARIOS } from "./scenarios/caches.ts";
import { CALL_HOOK_SCENARIOS } from "./scenarios/call-hook.ts";
import { CANCELLATION_SCENARIOS } from "./scenarios/cancellation.ts";
import { CERTIFICATE_SCENARIOS } from "./scenarios/certificates.ts";
import { CLUSTER_BINDING_SCENARIOS } from "./scenarios/cluster-binding.ts";
import { DEADLINE_SCENARIOS } from "./scenarios/deadlines.ts";
import { ENVIRONMENT_SCENARIOS, SECURE_ENVIRONMENT_SCENARIOS } from "./scenarios/environment.ts";
import { FALSE_SIGN_SCENARIOS, SECURE_FALSE_SIGN_SCENARIOS } from "./scenarios/false-signs.ts";
import { JOB_SCENARIOS, SECURE_JOB_SCENARIOS } from "./scenarios/jobs.ts";
import { LEADER_SCENARIOS } from "./scenarios/leaders.ts";
import { LEASE_SCENARIOS } from "./scenarios/leases.ts";
import { LOCK_ENTRY_SCENARIOS } from "./scenarios/lock-entries.ts";
import { LOCK_LIMIT_SCENARIOS } from "./scenarios/lock-limits.ts";
import { LOG_SCENARIOS } from "./scenarios/logs.ts";
import { NAMESPACE_SCENARIOS } from "./scenarios/namespaces.ts";
import { REGISTRATION_SCENARIOS } from "./scenarios/registrations.ts";
import { RESULT_SCENARIOS } from "./scenarios/results.ts";
import { RETRY_SCENARIOS } from "./scenarios/retries.ts";
import { type SecureServer, startSecureServer } from "./scenarios/secure-server.ts";
import { SERVER_SCENARIOS } from "./scenarios/servers.ts";
import { SECURE_SETTINGS_SCENARIOS, SETTINGS_SCENARIOS } from "./scenarios/settings.ts";
import { BALANCER_SCENARIOS, SILENCE_SCENARIOS } from "./scenarios/silence.ts";
import type { Scenarios, Stage } from "./scenarios/stage.ts";
import { UPDATE_SCENARIOS } from "./scenarios/updates.ts";
import { VALUE_SCENARIOS } from "./scenarios/values.ts";
import { WATCH_SCENARIOS } from "./scenarios/watches.ts";
import {
  ABANDONED_WRITE_SCENARIOS,
  ORDERED_WRITE_SCENARIOS,
  UNORDERED_WRITE_SCENARIOS,
} from "./scenarios/write-order.ts";

export const SCENARIOS: Scenarios = {
  ...SERVER_SCENARIOS,
  ...ENVIRONMENT_SCENARIOS,
  ...SECURE_ENVIRONMENT_SCENARIOS,
  ...SILENCE_SCENARIOS,
  ...BALANCER_SCENARIOS,
  ...CLUSTER_BINDING_SCENARIOS,
  ...DEADLINE_SCENARIOS,
  ...RETRY_SCENARIOS,
  ...LEASE_SCENARIOS,
  ...LOCK_ENTRY_SCENARIOS,
  ...LOCK_LIMIT_SCENARIOS,
  ...WATCH_SCENARIOS,
  ...CANCELLATION_SCENARIOS,
  ...CERTIFICATE_SCENARIOS,
  ...RESULT_SCENARIOS,
  ...CACHE_SCENARIOS,
  ...REGISTRATION_SCENARIOS,
  ...LEADER_SCENARIOS,
  ...UPDATE_SCENARIOS,
  ...NAMESPACE_SCENARIOS,
  ...VALUE_SCENARIOS,
  ...ABANDONED_WRITE_SCENARIOS,
  ...ORDERED_WRITE_SCENARIOS,
  ...UNORDERED_WRITE_SCENARIOS,
  ...LOG_SCENARIOS,
  ...JOB_SCENARIOS,
  ...SECURE_JOB_SCENARIOS,
  ...CALL_HOOK_SCENARIOS,
  ...FALSE_SIGN_SCENARIOS,
  ...SECURE_FALSE_SIGN_SCENARIOS,
  ...SETTINGS_SCENARIOS,
  ...SECURE_SETTINGS_SCENARIOS,
};

const SCENARIOS_WITH_TLS: readonly Scenarios[] = [
  CERTIFICATE_SCENARIOS,
  SECURE_ENVIRONMENT_SCENARIOS,
  SECURE_JOB_SCENARIOS,
  SECURE_FALSE_SIGN_SCENARIOS,
  SECURE_SETTINGS_SCENARIOS,
];

/** `SUNDIAL_SCENARIOS=^8` runs only the scenarios whose titles match this regular expression. */
const SELECTED = new RegExp(process.env["SUNDIAL_SCENARIOS"] ?? "");

/** @param build  makes the command that starts the driver */
export function testScenarios(
  language: string,
  calls: "blocking" | "asynchronous",
  lack: string | undefined,
  build: () => Promise<string[]>,
): void {
  let shared: Promise<[string[], RealCluster]> | undefined;
  let secure: Promise<SecureServer> | undefined;
  const secureServer = (): Promise<SecureServer> => {
    secure ??= startSecureServer();
    return secure;
  };
  const play = (scenario: (stage: Stage) => Promise<void>) => async (): Promise<void> => {
    shared ??= build().then(async (command) => [command, await RealCluster.start({ size: 1 })]);
    const [command, cluster] = await shared;
    const { port } = cluster.server(1);
    const proxy = await TcpProxy.listen(port);
    const kv = cluster.client();
    const drivers: Driver[] = [];
    const drive: Stage["drive"] = (options = {}, servers = [`${proxy.host}:${proxy.port}`]) => {
      drivers.push(new Driver(command, servers, options));
      return drivers.at(-1)!;
    };
    try {
      await scenario({ drive, proxy, port, kv, secureServer });
    } finally {
      for (const driver of drivers) driver.signal("SIGKILL");
      kv.close();
      await proxy.close();
    }
  };
  const ofOtherClients = calls === "blocking" ? ORDERED_WRITE_SCENARIOS : UNORDERED_WRITE_SCENARIOS;
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (name in ofOtherClients) continue;
    const usesTls = SCENARIOS_WITH_TLS.some((scenarios) => name in scenarios);
    const lackOfTools = lackOf([
      ...(usesTls ? CERTIFICATE_TOOLS_MISSING : []),
      ...(name in BALANCER_SCENARIOS ? HAPROXY_MISSING : []),
    ]);
    if (SELECTED.test(name)) testThatNeeds(lack ?? lackOfTools, `${language}: ${name}`, play(scenario));
  }
  test.after(async () => void (await (await secure)?.cluster.stop()));
  test.after(async () => void (await (await shared)?.[1].stop()));
}
