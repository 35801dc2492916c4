// test-quick
/** A `.x` file becomes a working client and server, through the compiler and the libraries of the built package. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { succeed } from "../../support/languages.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileProject } from "../released/compile-project.ts";

const INTERFACE = `
struct order { string item<16>; unsigned int count; };
union receipt switch (bool accepted) { case TRUE: hyper cents; case FALSE: string reason<>; };
program SHOP { version SHOP_V1 { receipt BUY(order) = 1; } = 1; } = 0x20000099;
`;

const PROGRAM = `
import { RpcClient, RpcServer, RpcUdpClient, tcpTransport } from "sundial-kv/oncrpc";
import { ShopV1Client, shopV1Service } from "./shop.js";

const shop = shopV1Service({
  buy: ({ item, count }) =>
    item === "tea" ? { accepted: true, cents: 250n * BigInt(count) } : { accepted: false, reason: \`no \${item}\` },
});
const server = new RpcServer({ services: [shop] });
const tcp = new RpcClient(tcpTransport(await server.listen({ port: 0 })));
const udp = new RpcUdpClient(await server.listenUdp({ port: 0 }));
for (const [rpc, item] of [[tcp, "tea"], [udp, "ale"]] as const) {
  const receipt = await new ShopV1Client(rpc).buy({ item, count: 3 });
  console.log(receipt.accepted ? String(receipt.cents) : receipt.reason);
  rpc.close();
}
await server.close();
`;

test("a generated stub passes the type checker, and its client calls its server over TCP and UDP", async () => {
  const cwd = scratchDirectory();
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(ROOT, join(cwd, "node_modules", "sundial-kv"));
  writeFileSync(join(cwd, "shop.x"), INTERFACE);
  writeFileSync(join(cwd, "main.ts"), PROGRAM);
  await succeed([process.execPath, join(ROOT, "bin", "rpcgen-ts"), "shop.x", "-o", "shop.ts"], { cwd });
  assert.is(await compileProject(cwd, { emit: true }), "");
  assert.is(await succeed([process.execPath, "main.js"], { cwd }), "750\nno ale\n");
});

test.run();
