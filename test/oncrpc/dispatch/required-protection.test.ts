/** A server with TLS or Kerberos denies the callers that use neither, until an option names an exception. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  type ServeRpcOptions,
  type ServiceProcedure,
  serveRpc,
} from "../../../src/oncrpc/index.ts";
import { voidCodec } from "../../../src/xdr/index.ts";
import { hex, words } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { RawPeer } from "../../support/raw-peer.ts";
import { loopback } from "../../support/tls-echo.ts";

const { cert, key } = loopback();
const tls = { cert, key };
const gss = { accept: () => assert.unreachable("no caller has a ticket") as never };

const SECRET = Uint8Array.of(1, 2, 3, 4);
const TOO_WEAK = words(1, 1, 1, 1, AuthStat.AUTH_TOOWEAK);
const NO_RESULT = words(1, 1, 0, 0, 0, 0);
const WITH_SECRET = words(1, 1, 0, 0, 0, 0, 4, 0x0102_0304);
const OTHER_VERSION = words(1, 1, 0, 0, 0, 2, ECHO.vers, ECHO.vers);

/** Its procedure 0 returns data, which the protection must cover too. */
const SERVICE = {
  ...echoService(),
  procedures: new Map<number, ServiceProcedure<unknown, Uint8Array>>([
    [0, { procedure: { ...ECHO, proc: 0, args: voidCodec as never }, handler: () => SECRET }],
    [ECHO.proc, { procedure: ECHO as never, handler: () => SECRET }],
  ]),
};

function serve(options: Partial<ServeRpcOptions>) {
  return serveRpc({ services: [SERVICE], host: "127.0.0.1", rpcbind: false, ...options });
}

/** A call, a ping, and the ping of version 0 with which `rpcinfo` finds the versions. */
const CALLS = [
  echoCall(1, new Uint8Array(0)),
  words(1, 0, 2, ECHO.prog, ECHO.vers, 0, 0, 0, 0, 0),
  words(1, 0, 2, ECHO.prog, 0, 0, 0, 0, 0, 0),
];
const ONLY_PINGS = [TOO_WEAK, NO_RESULT, OTHER_VERSION];
const NOTHING = [TOO_WEAK, TOO_WEAK, TOO_WEAK];
const EVERYTHING = [WITH_SECRET, WITH_SECRET, OTHER_VERSION];

const CASES: readonly [string, Partial<ServeRpcOptions>, Uint8Array[], hasUdp: boolean][] = [
  ["tls answers only pings", { tls }, ONLY_PINGS, false],
  [
    "tls with an optional client certificate answers only pings",
    { tls: { ...tls, ca: cert } },
    ONLY_PINGS,
    false,
  ],
  ["authenticate is no exception from tls", { tls, authenticate: () => AuthStat.AUTH_OK }, ONLY_PINGS, false],
  ["require: true denies pings too", { tls: { ...tls, require: true } }, NOTHING, false],
  ["require: false serves plaintext", { tls: { ...tls, require: false } }, EVERYTHING, true],
  ["gss answers only pings", { gss }, ONLY_PINGS, true],
  [
    "authenticate can make an exception from gss",
    { gss, authenticate: () => AuthStat.AUTH_OK },
    EVERYTHING,
    true,
  ],
];

for (const [title, options, expected, hasUdp] of CASES)
  test(title, async () => {
    const running = await serve(options);
    const client = await RawPeer.connect(running.tcp!);
    const replies: string[] = [];
    for (const call of CALLS) replies.push(hex(await client.exchange(call)));
    client.destroy();
    await running.close();
    assert.equal(replies, expected.map(hex));
    assert.is(running.udp !== undefined, hasUdp);
  });

test("tls without TCP leaves no transport", async () => {
  const error = await failureOfClass(TypeError, serve({ tls, tcp: false }));
  assert.match(error.message, "UDP calls cannot use the required TLS");
});

test.run();
