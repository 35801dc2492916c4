/** How a process with `serveRpc` ends on a signal. The child's handler runs until the test sends SIGUSR2. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import { Bundles } from "../support/bundle.ts";
import { ROOT, type RunningProgram, start } from "../support/child-programs.ts";
import { ECHO } from "../support/echo-service.ts";
import { eventually } from "../support/eventually.ts";

const SERVER = await Bundles.ofScript(
  `
  import { once } from "node:events";
  import { serveRpc } from "./src/oncrpc/index.ts";
  import { RpcbindServer } from "./src/rpcbind/index.ts";
  import { ECHO, echoService } from "./test/support/echo-service.ts";

  const mode = process.argv[2];
  const timer = setInterval(() => {}, 1000);
  const raise = () => process.kill(process.pid, "SIGTERM");
  if (mode === "signal-exit") {
    globalThis[Symbol.for("signal-exit emitter")] = { count: 1 };
    process.on("SIGTERM", function last() {
      if (process.listeners("SIGTERM").length > 1) return;
      console.log("cleaned up");
      process.off("SIGTERM", last);
      raise();
    });
  }
  // A wrapper's copy of the signal arrives just after the original, here while the thread is blocked.
  if (mode === "repeat")
    process.once("SIGTERM", () => {
      clearInterval(timer);
      setImmediate(() => {
        raise();
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
        setImmediate(() => console.log("signalled"));
      });
    });
  const handler = async (bytes) => {
    const released = once(process, "SIGUSR2");
    raise();
    if (mode !== "repeat") setImmediate(() => setImmediate(() => console.log("signalled")));
    await released;
    return bytes;
  };
  const mapper = await RpcbindServer.start({ hosts: ["127.0.0.1"], port: 0 });
  const services = [{ ...echoService(), procedures: new Map([[ECHO.proc, { procedure: ECHO, handler }]]) }];
  const limits = { closeTimeoutMs: 600_000 };
  const { tcp } = await serveRpc({ services, limits, host: "127.0.0.1", rpcbind: { port: mapper.port } });
  await mapper.stop();
  console.log(tcp.port);
  `,
  ROOT,
);

async function startServer(mode: string): Promise<RunningProgram> {
  const server = start([process.execPath, SERVER, mode]);
  await eventually("the server prints its port", () => server.stdout().endsWith("\n") || undefined);
  return server;
}

/** Makes a call during which the server gets SIGTERM, and then runs `next`. */
async function callAndStop(mode: string, next: (server: RunningProgram) => unknown) {
  const server = await startServer(mode);
  const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port: Number(server.stdout()) }));
  const call = rpc.call(ECHO, new Uint8Array(4)).then(
    () => "answered",
    () => "cut off",
  );
  await eventually("the server gets the signal", () => server.stdout().includes("signalled") || undefined);
  await next(server);
  const result = await call;
  rpc.close();
  return { result, ...(await server.ended) };
}

const release = (server: RunningProgram) => server.process.kill("SIGUSR2");

test("beside signal-exit and an open timer, the call finishes, and then the process ends by the signal", async () => {
  const { result, signal, stdout } = await callAndStop("signal-exit", release);
  assert.equal([result, signal], ["answered", "SIGTERM"]);
  assert.match(stdout, "cleaned up");
});

test("an immediate repeat is ignored, and a program with its own listener ends by itself", async () => {
  const { result, code } = await callAndStop("repeat", release);
  assert.equal([result, code], ["answered", 0]);
});

test("a later signal ends the process at once", async () => {
  const { result, signal } = await callAndStop("plain", (server) =>
    eventually("a signal ends the server", () => {
      server.process.kill("SIGINT");
      return server.process.signalCode ?? undefined;
    }),
  );
  assert.equal([result, signal], ["cut off", "SIGINT"]);
});

test("a failure to unregister is printed before the signal ends the process", async () => {
  const server = await startServer("plain");
  server.process.kill("SIGTERM");
  const { signal, stderr } = await server.ended;
  assert.is(signal, "SIGTERM");
  assert.match(stderr, "cannot remove the registration");
});

test.run();
