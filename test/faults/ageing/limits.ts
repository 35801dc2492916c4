/** The second half of the test of ageing: what a server does at a limit, and afterwards. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { RESOURCES, type ResourceName } from "../../../src/kv/protocol/resources.ts";
import { eventually } from "../../support/eventually.ts";
import { FLOODS } from "./floods.ts";
import { currentRevision, requireOk, watch } from "./requests.ts";
import type { AgeingServer, Site } from "./site.ts";

const STEPS_MAX = 100;
const RECOVERY_PATIENCE_MS = 180_000;
/** Each `status` makes a TLS handshake with every server, so it is not repeated at once. */
const STATUS_INTERVAL_MS = 1_000;

/** Fills a resource on the leader, and checks the refusal, the report, a second user's calls and the recovery. */
export async function fillToLimit({ servers, cluster }: Site, name: ResourceName): Promise<void> {
  const start = FLOODS[name];
  assert.ok(typeof start === "function", `${name} has no flood`);
  const server = servers[cluster === undefined ? 0 : (await cluster.leader()).id - 1]!;
  const flood = await start(server);
  for (let steps = 1; !(await flood.take(true)); steps++)
    assert.ok(steps < STEPS_MAX, `${name} is never refused`);

  const { report = `keeps refusing requests at the limit on ${RESOURCES[name].title}` } = flood;
  await eventually(`status reports ${name}`, async () => {
    await flood.take(false);
    assert.match(await statusText(server, flood.isOnlyWarning ? 0 : 1), report);
    return true;
  });
  await requireSecondUserServed(server);

  await flood.release?.();
  server.disconnect();
  const hasRecovered = async (): Promise<true> => {
    assert.not.match(await statusText(server, 0), `limit on ${RESOURCES[name].title}`);
    return true;
  };
  await eventually(`${name} has room again`, hasRecovered, RECOVERY_PATIENCE_MS);
  const next = await start(server);
  assert.not(await next.take(false), `${name} is still refused`);
  await next.release?.();
  server.disconnect();
}

async function statusText(server: AgeingServer, expectedExitCode: number): Promise<string> {
  await sleep(STATUS_INTERVAL_MS);
  const { exitCode, stderr } = await server.checkStatus();
  assert.is(exitCode, expectedExitCode, stderr);
  return stderr;
}

async function requireSecondUserServed(server: AgeingServer): Promise<void> {
  const { kv, http } = server.tenants.bob;
  await kv.delete("bob/key");
  assert.is((await http.ask("GET keys/bob/key")).status, 404);
  requireOk(await watch(await server.connect("bob"), (await currentRevision(kv)) + 1, 1));
}
