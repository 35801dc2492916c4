import { test } from "uvu";
import * as assert from "uvu/assert";
import { ReplySender } from "../../../../src/kv/front/http/reply-sender.ts";
import { STREAM_KEEP_ALIVE_MS } from "../../../../src/kv/front/policy.ts";
import { withStoppedTime } from "../../../support/stopped-time.ts";

test("an idle event stream gets comments, except while its client is not reading and after its end", () =>
  withStoppedTime(async (pass) => {
    const sent: string[] = [];
    const response = {
      writableLength: 0,
      writeHead() {},
      write: (text: string) => sent.push(text),
      end() {},
    };
    let endEvents = (): void => {};
    const events = (): Promise<undefined> =>
      new Promise((resolve) => {
        endEvents = () => resolve(undefined);
      });
    const sending = new ReplySender({} as never, () => {}).send({ method: "GET", response } as never, {
      events,
    });
    for (const [unsentBytes, comments] of [
      [0, 1],
      [100, 1],
      [0, 2],
    ] as const) {
      response.writableLength = unsentBytes;
      pass(STREAM_KEEP_ALIVE_MS);
      assert.is(sent.length, comments);
    }
    endEvents();
    await sending;
    pass(STREAM_KEEP_ALIVE_MS);
    assert.equal(sent, [":\n\n", ":\n\n"]);
  }));

test.run();
