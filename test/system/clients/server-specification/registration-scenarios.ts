/** How a server treats the rpcbind entries of another copy of itself. */
import * as assert from "uvu/assert";
import { connectRpcbind } from "../../../../src/oncrpc/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { withRpcbindProgram } from "../../../support/rpcbind-programs.ts";
import { SPEC } from "./gen/spec.ts";
import type { Scenarios } from "./scenario.ts";
import type { SpecServer } from "./spec-server.ts";

async function expectRegistered({ tcp, udp }: SpecServer): Promise<void> {
  const rpcbind = await connectRpcbind();
  const entries = await rpcbind.dump().finally(() => rpcbind.close());
  const listed = entries
    .filter(({ prog }) => prog === SPEC)
    .map(({ netid, address }) => `${netid} ${address}`);
  const addressOf = (port: number): string => `127.0.0.1.${port >> 8}.${port & 0xff}`;
  assert.equal(listed.sort(), [`tcp ${addressOf(tcp.port)}`, `udp ${addressOf(udp.port)}`]);
}

export const REGISTRATION_SCENARIOS: Scenarios = {
  async "A second copy"(serve) {
    await withRpcbindProgram("debian", [], async () => {
      const first = await serve();
      assert.match(
        (await failureOfClass(Error, serve())).message,
        /is still running.*replace_?registration/is,
      );
      await expectRegistered(first);

      first.program.process.kill("SIGSTOP");
      assert.match((await failureOfClass(Error, serve())).message, /is still running but does not respond/);
      await expectRegistered(first);

      await first.destroy();
      const successor = await serve();
      await expectRegistered(successor);

      const replacement = await serve({ replace: 1 });
      successor.program.process.kill("SIGTERM");
      await successor.program.ended;
      await expectRegistered(replacement);
    });
  },
};
