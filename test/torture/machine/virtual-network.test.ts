// test-mostly-waits
/** The network of torture loses what it is told to lose, in the direction that it is told, and is whole again after. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type VirtualHost, VirtualNetwork } from "./virtual-network.ts";

const PORT = 9000;
const DELAY_MS = 150;
const ECHO = `
  const { createServer } = require("node:net");
  createServer((socket) => socket.on("error", () => {}).pipe(socket))
    .listen(${PORT}, process.argv[1], () => console.log("ready"));`;
/** Says for how long a byte was on its way and back, in ms; or that nothing came back. */
const ASK = `
  const { connect } = require("node:net");
  const socket = connect(${PORT}, process.argv[1], () => {
    const startMs = performance.now();
    socket.write("?");
    socket.on("data", () => { console.log(performance.now() - startMs); process.exit(); });
  });
  socket.on("error", () => {});
  setTimeout(() => { console.log("nothing"); process.exit(); }, 1000);`;

const lack = enterNamespaces();

async function ask(from: VirtualHost, to: VirtualHost): Promise<string> {
  const { stdout, stderr } = await run([...from.wrapper, process.execPath, "-e", ASK, to.address]);
  assert.match(stdout, /^(nothing|[\d.]+)\n$/, stderr);
  return stdout.trim();
}

/** The hosts answer on their port while `body` runs. */
async function withEcho(hosts: readonly VirtualHost[], body: () => Promise<void>): Promise<void> {
  const echoes = hosts.map((host) => start([...host.wrapper, process.execPath, "-e", ECHO, host.address]));
  try {
    for (const echo of echoes)
      await eventually("the host answers", () => (echo.stdout() === "" ? undefined : true));
    await body();
  } finally {
    for (const echo of echoes) echo.process.kill("SIGKILL");
  }
}

testThatNeeds(lack, "packets are lost in one direction, or late, and then no more", async () => {
  const { hosts } = new VirtualNetwork(3);
  const [a, b, c] = hosts as [VirtualHost, VirtualHost, VirtualHost];
  await withEcho(hosts, async () => {
    assert.is.not(await ask(a, b), "nothing");

    const heal = a.loseFrom(b);
    assert.is(await ask(a, b), "nothing", "the answers of b are lost");
    assert.is(await ask(b, a), "nothing", "the questions of b are lost");
    assert.is.not(await ask(a, c), "nothing");
    assert.is.not(await ask(c, b), "nothing");
    await heal();
    assert.is.not(await ask(a, b), "nothing");

    const hurry = await a.slowDown(b, PORT, DELAY_MS);
    const delaysMs = [Number(await ask(a, b)), Number(await ask(b, a))];
    await hurry();
    for (const delayMs of delaysMs) assert.ok(delayMs >= 2 * DELAY_MS, `there and back in ${delayMs} ms`);
    // Nobody takes the place of b any more.
    b.loseFrom(a);
    assert.is(await ask(a, b), "nothing");
  });
});

test.run();
