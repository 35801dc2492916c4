/** A privileged source port does not identify a caller, because libtirpc uses the same one for each new client. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DispatchTable } from "../../../src/oncrpc/dispatch/dispatch-table.ts";
import { Dispatcher } from "../../../src/oncrpc/dispatch/dispatcher.ts";
import { type UdpListenOptions, udpSettings } from "../../../src/oncrpc/udp/udp-limits.ts";
import { noUdpStats, UdpListener } from "../../../src/oncrpc/udp/udp-listener.ts";
import { openServerUdp } from "../../../src/oncrpc/udp/udp-socket.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { turns } from "../../support/until.ts";

const CASES: readonly [string, number, UdpListenOptions, number][] = [
  ["a finished call from port 1023 runs again", 1023, {}, 2],
  ["a finished call from port 1024 is replayed", 1024, {}, 1],
  ["other limits of the cache do not turn replays on", 1023, { duplicateCache: { entriesLimit: 9 } }, 2],
  [
    "privilegedPorts replays a finished call from port 1023",
    1023,
    { duplicateCache: { privilegedPorts: true } },
    1,
  ],
];

for (const [title, port, options, expectedRuns] of CASES)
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
    const receive = () => main.emit("message", echoCall(1, Uint8Array.of(1)), { address: "127.0.0.1", port });
    receive();
    receive();
    await turns();
    const afterFirst = [runs, replies];
    receive();
    await turns();
    listener.close();
    assert.equal(afterFirst, [1, 1]);
    assert.equal([runs, replies], [expectedRuns, 2]);
  });

test.run();
