import { test } from "uvu";
import * as assert from "uvu/assert";
import { Job } from "../../../../src/kv/client/calls/job.ts";
import { type OnOutage, Outages } from "../../../../src/kv/client/calls/outages.ts";
import type { ServerList } from "../../../../src/kv/client/calls/server-list.ts";
import { KvDeniedError } from "../../../../src/kv/client/errors.ts";

test("onOutage gets UNAVAILABLE for a denied job, with the denial as its cause", async () => {
  const servers = {
    world: { nowMs: () => 0 },
    pauses: { wait: async () => {} },
    replaceDeniedConnections() {},
  };
  const reports: Parameters<OnOutage>[0][] = [];
  const outages = new Outages(servers as unknown as ServerList, (error) => reports.push(error));
  const job = new Job();
  job.hasSucceeded = true;
  const denial = new KvDeniedError("no permission", undefined);
  let attempts = 0;
  await outages.outlast({ job }, async () => {
    if (++attempts <= 2) throw denial;
  });
  assert.is(reports[0]?.code, "UNAVAILABLE");
  assert.is(reports[0]?.cause, denial);
});

test("the warning for a denied job names the permission, and not the guess of one attempt", async () => {
  let nowMs = 0;
  const warnings: string[] = [];
  const servers = {
    world: { nowMs: () => nowMs, warn: (message: string) => warnings.push(message) },
    pauses: {
      async wait(ms: number) {
        nowMs += ms;
      },
    },
    replaceDeniedConnections() {},
  };
  const job = new Job();
  job.hasSucceeded = true;
  await new Outages(servers as unknown as ServerList).outlast({ job }, async (onFailure) => {
    if (warnings.length > 0) return;
    onFailure("the server requires TLS");
    throw new KvDeniedError('this needs the permission to read "s/"', undefined);
  });
  assert.match(warnings[0]!, /^the client has lacked a permission for 10 s \(denied: .* read "s\/"\)/);
});

test.run();
