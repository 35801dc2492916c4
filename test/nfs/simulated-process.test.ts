/** The program's side of the process that serves a directory. The process is simulated. */
import childProcess from "node:child_process";
import { EventEmitter } from "node:events";
import fs from "node:fs";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromPromises, serveDirectory, serveNfs } from "../../src/nfs/index.ts";
import type { ProgramMessage } from "../../src/nfs/process/messages.ts";
import { serveForMount } from "../../src/nfs/process/serve-for-mount.ts";
import { type HostPort, RpcTransportError } from "../../src/oncrpc/index.ts";
import { failureOfClass } from "../support/failure.ts";
import { lackOfLinux, testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { until } from "../support/until.ts";
import { withMocks } from "../support/with-mocks.ts";

const host = "127.0.0.1";

class SimulatedChild extends EventEmitter {
  readonly connected = true;
  readonly decisions: boolean[] = [];
  port = 1;
  startFailure: Error | undefined;

  send(message: ProgramMessage): void {
    setImmediate(() => {
      if (message.type === "decision") this.decisions.push(message.isAdmitted);
      else if (message.type === "close") this.emit("exit", 0, null);
      else if (this.startFailure !== undefined) this.emit("error", this.startFailure);
      else this.emit("message", { type: "listening", address: { host, port: this.port } });
    });
  }
}

function withChild(body: (child: SimulatedChild) => Promise<void>): Promise<void> {
  const child = new SimulatedChild();
  const install = (): void => {
    mock.method(fs, "existsSync", () => true);
    mock.method(childProcess, "fork", () => child);
  };
  return withMocks(install, () => body(child));
}

test("the process gets each decision of admit in order, and an exception admits nobody", () =>
  withChild(async (child) => {
    const fault = new Error("admit failed");
    const errors: unknown[] = [];
    const admit = ({ port }: HostPort): boolean => {
      if (port === 1) throw fault;
      return port === 2;
    };
    const server = await serveDirectory(scratchDirectory(), {
      admit,
      onError: (error) => errors.push(error),
    });
    for (const port of [1, 2, 3]) child.emit("message", { type: "admit", client: { host, port } });
    await server.close();
    assert.equal(child.decisions, [false, true, false]);
    assert.equal(errors, [fault]);
  }));

test("serveDirectory says why its process cannot start", () =>
  withChild(async (child) => {
    child.startFailure = new Error("out of processes");
    const { message } = await failureOfClass(Error, serveDirectory(scratchDirectory()));
    assert.match(message, /^cannot start the NFS server's process: .*out of processes/);
  }));

testThatNeeds(lackOfLinux(), "a port that is lost while the program gives up root is reported", () =>
  withChild(async (child) => {
    const files = await fromPromises(fs.promises, scratchDirectory());
    const rival = await serveNfs(files);
    try {
      child.port = rival.port;
      let uid = 0;
      mock.method(process as { geteuid(): number }, "geteuid", () => uid);
      const errors: unknown[] = [];
      const server = await serveForMount(files, { onError: (error) => errors.push(error) });
      uid = 1000;
      await until(() => errors.length > 0, "the failure is reported");
      await server.close();
      assert.equal(
        errors.map((error) => error instanceof RpcTransportError && error.code),
        ["LISTEN_FAILED"],
      );
    } finally {
      await rival.close();
    }
  }),
);

test.run();
