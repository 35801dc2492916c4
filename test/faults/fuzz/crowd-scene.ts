import * as assert from "uvu/assert";
import type { HostPort, ServerLimits } from "../../../src/oncrpc/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { CrowdFunctions } from "./crowd.ts";
import type { FuzzServerFunctions, ServerMeasure } from "./fuzz-server.ts";
import type { HonestFunctions } from "./honest-client.ts";
import { Worker } from "./worker.ts";

const MIB = 1 << 20;
/** What the allocator, and the pools of the runtime, may keep of what they were given back. */
const LIVE_SLACK_BYTES = 8 * MIB;
const RESIDENT_SLACK_BYTES = 192 * MIB;

/** A server, a crowd of clients that are up to something, and an honest client. Each has a process of its own. */
export interface CrowdScene {
  readonly server: Worker<FuzzServerFunctions>;
  readonly crowd: Worker<CrowdFunctions>;
  readonly to: HostPort;
  /** What the server held before the crowd came. */
  readonly before: ServerMeasure;
  /** Waits until the honest client has had so many more calls answered. */
  served(calls: number): Promise<void>;
}

/**
 * Plays a scene, and sees to it that the server outlives it, gives back what it took, and served the honest client well
 * throughout.
 */
export async function withCrowd(
  limits: Partial<ServerLimits>,
  use: (scene: CrowdScene) => Promise<void>,
): Promise<void> {
  const server = new Worker<FuzzServerFunctions>(new URL("fuzz-server.ts", import.meta.url), ["--expose-gc"]);
  const crowd = new Worker<CrowdFunctions>(new URL("crowd.ts", import.meta.url));
  const honest = new Worker<HonestFunctions>(new URL("honest-client.ts", import.meta.url));
  try {
    const { tcp: to } = await server.call("start", { limits });
    await honest.call("start", { target: { over: "tcp", address: to }, inFlight: 2, ratePerSecond: 300 });
    const served = async (calls: number): Promise<void> => {
      const enough = (await honest.call("count", undefined)).calls + calls;
      await eventually(`the honest client makes ${calls} calls`, async () =>
        (await honest.call("count", undefined)).calls >= enough ? true : undefined,
      );
    };
    await served(100);
    const before = await server.call("measure", undefined);
    await use({ server, crowd, to, before, served });
    await served(100);
    await crowd.call("leave", undefined);
    await comesBackTo(before, server);
    const { failures } = await honest.call("stop", undefined);
    await server.call("stop", undefined);
    assert.equal([...failures, ...server.faults, ...crowd.faults, ...honest.faults], []);
  } finally {
    await Promise.all([server.stop(), crowd.stop(), honest.stop()]);
  }
}

async function comesBackTo(before: ServerMeasure, server: Worker<FuzzServerFunctions>): Promise<void> {
  let now = before;
  const isBack = async (): Promise<true | undefined> => {
    now = await server.call("measure", undefined);
    const isFlat =
      now.openFiles <= before.openFiles &&
      now.liveBytes <= before.liveBytes + LIVE_SLACK_BYTES &&
      now.residentBytes <= before.residentBytes + RESIDENT_SLACK_BYTES;
    return isFlat ? true : undefined;
  };
  await eventually("memory and files come back", isBack).catch((cause: Error) => {
    throw new Error(`${JSON.stringify(now)}, before: ${JSON.stringify(before)}`, { cause });
  });
}
