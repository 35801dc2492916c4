import { test } from "uvu";
import * as assert from "uvu/assert";
import { kvV1Service } from "../../../../src/kv/gen/kv.ts";
import { KvClient } from "../../../../src/kv/index.ts";
import { memoryTransport, RpcServer } from "../../../../src/oncrpc/index.ts";
import { FakeKvServer } from "../../../support/fake-kv-server.ts";

test("a server that fails to report its storage, round trips and settings is still up", async () => {
  const absent = { value: undefined };
  const handlers = Object.create(new FakeKvServer(), {
    storage: absent,
    roundTrips: absent,
    settings: absent,
  });
  const server = new RpcServer({ services: [kvV1Service(handlers)] });
  const transport = () => memoryTransport((stream) => server.serve(stream));
  const kv = new KvClient({ servers: ["localhost:1"], transport, timeoutMs: 30_000, tryTimeoutMs: 30_000 });
  try {
    const [report] = await kv.statusWithStorage();
    assert.ok(report?.up);
    assert.is(report.status.software, "sundial fake");
    assert.equal([report.storage, report.roundTrips, report.historyMs], [undefined, undefined, undefined]);
  } finally {
    kv.close();
    await server.close();
  }
});

test.run();
