/** Calls whose caller disconnects while the handler runs. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { AcceptStat, CallRefusal, RpcServer } from "../../../src/oncrpc/index.ts";
import { Unanswered } from "../../../src/oncrpc/procedure.ts";
import { words } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

/** Makes a call whose handler runs `finish` after the caller has disconnected. */
async function abandonCall(finish: () => Uint8Array): Promise<{ errors: unknown[]; observed: unknown[] }> {
  const errors: unknown[] = [];
  const observed: unknown[] = [];
  const peer = new MemoryPeer();
  let isGone = false;
  const service = echoService(async (_, context) => {
    context.observe!({ began: () => 0, ended: (_began, result) => void observed.push(result) });
    peer.destroy();
    await new Promise<void>((resolve) => context.onGone(resolve));
    isGone = true;
    return finish();
  });
  const server = new RpcServer({ services: [service], onHandlerError: (error) => errors.push(error) });
  server.serve(peer.far);
  peer.send(record(echoCall(1, words(1))));
  await until(() => isGone, "the caller has gone");
  await turns(1);
  await server.close();
  return { errors, observed };
}

test("a call whose caller has gone ends as GONE for its observer", async () => {
  assert.equal(await abandonCall(() => words(1)), { errors: [], observed: [Unanswered.GONE] });
});

for (const [what, error, isReported] of [
  ["a fault", new Error("a fault"), true],
  ["a refusal", new CallRefusal("busy", { acceptStat: AcceptStat.SYSTEM_ERR }), false],
  ["an abort", new DOMException("aborted", "AbortError"), false],
] as const)
  test(`${what} after the caller has gone is ${isReported ? "reported" : "not reported"}`, async () => {
    const { errors } = await abandonCall(() => {
      throw error;
    });
    assert.equal(errors, isReported ? [error] : []);
  });

test.run();
