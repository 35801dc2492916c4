import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ApiRequest } from "../../../../src/kv/front/http/route.ts";
import { TRANSACTION_ROUTES } from "../../../../src/kv/front/http/transactions.ts";
import { simulated } from "../../client/stage.ts";

simulated("the conditions notValue, atLeast, atMost and lease select the branch", async ({ kv }) => {
  const [own, other] = [await kv.leases.grant(60_000), await kv.leases.grant(60_000)];
  await kv.put("n", "5", { lease: own });
  const holds = async (condition: object): Promise<boolean> => {
    const text = JSON.stringify({ if: [{ key: "n", ...condition }], else: [{ op: "get", key: "n" }] });
    const request = { kv, body: Buffer.from(text), compute: async (work: () => unknown) => work() };
    const reply = await TRANSACTION_ROUTES[0]!.answer(request as unknown as ApiRequest);
    return (reply.buildJson!() as { succeeded: boolean }).succeeded;
  };
  for (const condition of [{ notValue: "4" }, { atLeast: 5 }, { atMost: 5 }, { lease: own.id }])
    assert.ok(await holds(condition), JSON.stringify(condition));
  for (const condition of [{ notValue: "5" }, { atLeast: 6 }, { atMost: 4 }, { lease: other.id }])
    assert.not.ok(await holds(condition), JSON.stringify(condition));
});

test.run();
