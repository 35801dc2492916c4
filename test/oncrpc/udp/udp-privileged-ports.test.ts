/** A privileged source port does not identify a caller, because libtirpc uses the same one for each new client. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DispatchTable } from "../../../src/oncrpc/dispatch/dispatch-table.ts";
import { Dispatcher } from "../../../src/oncrpc/dispatch/dispatcher.ts";
import { type UdpListenOptions, udpSettings } from "../../../src/oncrpc/udp/udp-limits.ts";
import { noUdpStats, UdpListener } from "../../../src/oncrpc/udp/udp-listener.ts";
import { openServerUdp } from "../../../src/oncrpc/udp/udp-socket.ts";
import { echoCall, RANDOM_XID } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { turns, until } from "../../support/until.ts";

/** Each case has a source port, the options, the xids of the calls after the first, and the number of runs. */
const CASES: readonly [string, number, UdpListenOptions, number[], number][] = [
  ["the latest call from port 1023 is replayed", 1023, {}, [1], 1],
  ["an earlier call of the same client is replayed", 1023, {}, [2, 18, 1], 3],
  ["a lost call that arrives late does not end the replays", 1023, {}, [3, 2, 1, 3], 3],
  ["a call from port 1023 runs again after a jump of the xids", 1023, {}, [18, 1], 3],
  ["a call from port 1023 runs again after 64 further xids", 1023, {}, [17, 33, 49, 65, 1], 6],
  [
    "little-endian xids, as the Linux kernel sends them, are replayed",
    1023,
    {},
    [1 + 2 ** 24, 1 + 2 ** 25, 1],
    3,
  ],
  ["a call from port 1024 is replayed after a jump", 1024, {}, [18, 1], 2],
  [
    "privilegedPorts replays a call after a jump",
    1023,
    { duplicateCache: { privilegedPorts: true } },
    [18, 1],
    2,
  ],
];

for (const [title, port, options, xids, expectedRuns] of CASES)
  test(`${title}, and a duplicate of a running call is dropped`, async () => {
    let runs = 0;
    let replies = 0;
    const service = echoService(async (data) => {
      runs += 1;
      return data;
    });
    const onError = (error: unknown) => assert.unreachable(String(error));
    const dispatcher = new Dispatcher(new DispatchTable([service]), { onError });
    // Only root can send from such a port, so the test supplies the datagrams and takes the replies.
    const main = await openServerUdp("127.0.0.1", 0, false, "none");
    main.send = () => {
      replies += 1;
    };
    const owner = { dispatcher, stats: noUdpStats(), closeTimeoutMs: 0, onError, onClosed() {} };
    const listener = new UdpListener({ main }, udpSettings(options), owner);
    const receive = (xid: number) =>
      main.emit("message", echoCall(RANDOM_XID + xid, Uint8Array.of(1)), { address: "127.0.0.1", port });
    receive(1);
    receive(1);
    await turns();
    const afterFirst = [runs, replies];
    for (const xid of xids) {
      // As a client does, send the call again until it is answered.
      const before = replies;
      await until(() => {
        if (replies === before) receive(xid);
        return replies > before;
      }, "the call is answered");
    }
    listener.close();
    assert.equal(afterFirst, [1, 1]);
    assert.equal([runs, replies], [expectedRuns, 1 + xids.length]);
  });

test.run();
