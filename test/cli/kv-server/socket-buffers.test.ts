// test-alone
import { once } from "node:events";
import * as net from "node:net";
import * as tls from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { limitSocketBuffers } from "../../../src/cli/kv-server/socket-buffers.ts";
import { MemoryAccount } from "../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";

const MIB = 1 << 20;
const PLAN = { ...memoryPlan(512 * MIB, "native"), pageCacheBytes: 1 << 14 };
const SHARED_KEY = Buffer.alloc(16, 1);
const ciphers = "PSK+HIGH";

for (const hasTls of [false, true])
  testThatNeeds(
    lackOfLinux(),
    `${hasTls ? "TLS" : "TCP"}: only a peer whose buffers exceed the memory is reset`,
    async () => {
      let socketMib = 300;
      let resets = 0;
      const account = new MemoryAccount(
        PLAN,
        () => 100 * MIB,
        () => socketMib * MIB,
      );
      limitSocketBuffers(account, () => resets++);
      const server = hasTls
        ? tls.createServer({ ciphers, pskCallback: () => SHARED_KEY })
        : net.createServer();
      await once(server.listen(0, "127.0.0.1"), "listening");
      const target = { host: "127.0.0.1", port: (server.address() as net.AddressInfo).port };
      const connect = async () => {
        const pskCallback = () => ({ psk: SHARED_KEY, identity: "test" });
        const client = hasTls
          ? tls.connect({ ...target, ciphers, pskCallback, checkServerIdentity: () => undefined })
          : net.connect(target);
        const [accepted] = await once(server, hasTls ? "secureConnection" : "connection");
        for (const socket of [client, accepted]) socket.on("error", () => {});
        return { client, accepted: accepted as net.Socket };
      };
      const idle = await connect();
      const stalled = await connect();
      stalled.accepted.write(Buffer.alloc(32 * MIB));
      await once(stalled.client, "readable");
      account.check();
      assert.is(resets, 0);

      socketMib = 350;
      account.check();
      assert.is(resets, 1);
      await new Promise((resolve) => stalled.accepted.on("close", resolve));
      idle.accepted.write("still open");
      assert.is(String(await once(idle.client, "data")), "still open");
      for (const socket of [idle.client, idle.accepted, stalled.client]) socket.destroy();
      server.close();
    },
  );

test.run();
