import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import * as assert from "uvu/assert";

export const HANDSHAKE_STEPS = ["client hello", "half of the server hello", "client finished"] as const;

/** The first byte of a TLS record that contains a hello. */
const HANDSHAKE_RECORD = 0x16;
const PARTIAL_RECORD_BYTES = 40;

/** Runs `use` with the address of a proxy that closes connections at this step of their TLS handshake. */
export async function withBrokenHandshake(
  port: number,
  step: (typeof HANDSHAKE_STEPS)[number],
  use: (address: string) => Promise<void>,
  count = 1,
): Promise<void> {
  let broken = 0;
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    let hasServerHello = false;
    const breakAfter = (lastBytes: Uint8Array): void => {
      broken += 1;
      client.end(lastBytes);
      server.destroy();
    };
    client.on("error", () => {}).on("close", () => server.destroy());
    server.on("error", () => {}).on("close", () => client.end());
    client.on("data", (bytes: Buffer) => {
      const isAtStep = hasServerHello
        ? step === "client finished"
        : step === "client hello" && bytes[0] === HANDSHAKE_RECORD;
      if (isAtStep && broken < count && !client.writableEnded) breakAfter(new Uint8Array(0));
      else server.write(bytes);
    });
    server.on("data", (bytes: Buffer) => {
      hasServerHello ||= bytes[0] === HANDSHAKE_RECORD;
      const isAtStep = hasServerHello && step === "half of the server hello";
      if (isAtStep && broken < count) breakAfter(bytes.subarray(0, PARTIAL_RECORD_BYTES));
      else client.write(bytes);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  try {
    await use(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    assert.is(broken, count, `too few connections were closed at the ${step}`);
  } finally {
    proxy.close();
  }
}
