// test-mostly-waits
/** Jobs under wrappers such as su and nohup, with extra descriptors, and on a terminal. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readProcessFile } from "../../../src/base/os/job-processes.ts";
import { KV_CLIENT, KV_SERVER, type RunningProgram, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { type LocalServer, withLocalServer } from "../../support/local-server.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Terminal } from "../../support/terminal.ts";

function client({ addresses }: LocalServer): string {
  return `'${process.execPath}' '${KV_CLIENT}' --server=${addresses} --timeout=60s`;
}

function script(text: string): string {
  const file = join(scratchDirectory(), "script");
  writeFileSync(file, text);
  return file;
}

function printed(program: RunningProgram, pattern: RegExp): Promise<RegExpExecArray> {
  return eventually(
    `it prints ${pattern}`,
    () => pattern.exec(program.stdout() + program.stderr()) ?? undefined,
  );
}

function exited(pid: number): Promise<unknown> {
  return eventually(`process ${pid} exits`, () => !/\) [^Z]/.test(readProcessFile(pid, "stat")) || undefined);
}

const WORKER = "(trap '' TERM; echo pid $BASHPID; exec sleep 100) &";
const CLOSE_DESCRIPTORS = 'for fd in {3..254}; do eval "exec $fd>&-"; done';

for (const [name, text] of [
  ["whose parent exits immediately", WORKER],
  ["without inherited descriptors, whose parent is terminated", `${CLOSE_DESCRIPTORS}; ${WORKER} wait`],
] as const)
  test(`in a new session and environment, a worker ${name} keeps the lock and dies with kv_client`, () =>
    withLocalServer(async (server) => {
      const holder = start([
        "sh",
        "-c",
        `exec ${client(server)} lock l -- setsid -fw env -i bash ${script(text)}`,
      ]);
      const pid = Number((await printed(holder, /pid (\d+)/))[1]);
      holder.process.kill("SIGTERM");
      await printed(holder, new RegExp(`waiting for .*${pid}`));
      assert.is(await server.kv.count({ prefix: "l/", withLocks: true }), 1);
      holder.process.kill("SIGKILL");
      await exited(pid);
    }));

const THREADED_WORKER = String.raw`
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
static void *work(void *unused) { printf("thread %d\n", gettid()); fflush(stdout); sleep(100); return unused; }
int main(void) { pthread_t thread; pthread_create(&thread, NULL, work, NULL); pthread_exit(NULL); }
`;

testThatNeeds(
  lackOf(spawnSync("gcc", ["--version"]).status === 0 ? [] : ["gcc"]),
  "a process whose main thread has exited keeps the lock and dies with kv_client",
  () =>
    withLocalServer(async (server) => {
      const worker = join(scratchDirectory(), "worker");
      const compiled = await run([
        "gcc",
        "-D_GNU_SOURCE",
        "-pthread",
        "-xc",
        script(THREADED_WORKER),
        "-o",
        worker,
      ]);
      assert.is(compiled.code, 0, compiled.stderr);
      const holder = start(["sh", "-c", `exec ${client(server)} lock l -- setsid -f ${worker}`]);
      const thread = Number((await printed(holder, /thread (\d+)/))[1]);
      await printed(holder, /waiting for .*setsid/);
      holder.process.kill("SIGKILL");
      await exited(thread);
    }),
);

for (const [signal, exitCode] of [
  ["SIGTERM", 143],
  ["SIGHUP", 129],
] as const)
  test(`${signal} to a shell lets its job clean up, releases the lock and skips the remaining lines`, () =>
    withLocalServer(async (server) => {
      const job = script("trap 'echo cleaned; exit 0' TERM; (echo ready; exec sleep 100) & wait");
      const lines = script(`lock l --ttl=1h -- sh ${job}\nput later 1`);
      const shell = start(["sh", "-c", `exec ${client(server)} shell <${lines}`]);
      await printed(shell, /ready/);
      shell.process.kill(signal);
      const { code, stdout } = await shell.ended;
      assert.equal(
        [code, stdout, await server.kv.count({ withLocks: true })],
        [exitCode, "ready\ncleaned\n", 0],
      );
    }));

test("a job inherits files and pipes, also through two locks, but no connection to a server", () =>
  withLocalServer(async (server) => {
    const job = script("cat <&3; cat <&11; ls -l /proc/$$/fd | grep -v ' [012] ->' | grep -c socket:");
    const line = `${client(server)} lock a -- ${client(server)} lock b -- bash ${job} 3<${script("file\n")} 11< <(echo pipe)`;
    assert.is((await run(["bash", "-c", line])).stdout, "file\npipe\n0\n");
  }));

test("a job inherits both ends of a pipe, as the jobserver of make requires", () =>
  withLocalServer(async (server) => {
    const job = script("echo token >&4 && head -n 1 <&3");
    const line = `exec 3< <(:); exec 4>/proc/self/fd/3; ${client(server)} lock a -- bash ${job}; exit`;
    assert.is((await run(["bash", "-c", line])).stdout, "token\n");
  }));

test("Ctrl-C reaches only the command, and its background processes end when it exits", () =>
  withLocalServer(async (server) => {
    const job = script("sleep 600 & trap 'echo caught' INT; echo ready; until read line; do :; done; exit 7");
    const terminal = new Terminal(`${client(server)} lock l -- sh ${job}`);
    try {
      await terminal.shows(/ready/);
      terminal.type("\x03");
      await terminal.shows(/caught/);
      terminal.type("quit\n");
      assert.is(await terminal.ended(), 7);
    } finally {
      terminal.close();
    }
  }));

test("under nohup, a hang-up of the whole process group ends neither kv_client nor its job", () =>
  withLocalServer(async (server) => {
    const log = script("");
    const job = script(`kill -HUP -$PPID; ${client(server)} put survived yes; exit 7`);
    const terminal = new Terminal(`nohup ${client(server)} lock l -- sh ${job} >${log} 2>&1`);
    assert.is(await terminal.ended(), 7);
  }));

for (const [name, wrap] of [
  ["nohup", (line: string) => ["bash", "-c", `nohup ${line} & echo pid $!; wait`]],
  ["a script under nohup", (line: string) => ["nohup", "sh", "-c", `${line} & echo pid $!; wait`]],
] as const)
  test(`a server that is started by ${name} ignores SIGHUP`, async () => {
    const [port] = await freePorts(1);
    const shell = start(
      wrap(`'${process.execPath}' '${KV_SERVER}' --id=1 --port=${port} --data-dir=${scratchDirectory()}`),
    );
    const pid = Number((await printed(shell, /pid (\d+)/))[1]);
    try {
      await printed(shell, /elected leader/);
      process.kill(pid, "SIGHUP");
      await run([process.execPath, KV_CLIENT, `--server=localhost:${port}`, "count"]);
    } finally {
      process.kill(pid, "SIGTERM");
    }
    assert.match((await shell.ended).stderr, "SIGTERM");
  });

test("real streams: a short write to a file fails, and a closed pipe hides no failure", () =>
  withLocalServer(async (server) => {
    await server.kv.put("large", "x".repeat(10_000));
    assert.is(
      (await run(["bash", "-c", `ulimit -f 4; ${client(server)} get large >${script("")}`])).code,
      74,
    );
    const closed = `exec 5> >(:); wait $!; ${client(server)} get large missing -o json >&5 2>&5`;
    assert.is((await run(["bash", "-c", closed])).code, 1);
  }));

test.run();
