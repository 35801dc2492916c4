/** The manual's Python code for OpenTelemetry and gunicorn, with the real packages. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOfPythonPackage, pythonCommand, succeed } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";

testThatNeeds(
  lackOfPythonPackage("opentelemetry.sdk"),
  "the tracing example exports a put that failed over, as a child of the caller's span",
  () =>
    withCluster({ size: 1 }, async (cluster) => {
      const { port } = cluster.server(1);
      const broken = await TcpProxy.listen(port);
      broken.redirect(undefined);
      const example = join(ROOT, "examples/store/tracing.py");
      const env = { SUNDIAL_SERVERS: `${broken.host}:${broken.port},127.0.0.1:${port}` };
      const printed = await succeed(pythonCommand(example), { env }).finally(() => broken.close());
      const spans = printed.split(/^(?=\{)/m).map((span) => JSON.parse(span));
      assert.equal(
        spans.map(({ name }) => name),
        ["sundial put", "checkout"],
      );
      const [put, checkout] = spans;
      assert.is(put.parent_id, checkout.context.span_id);
      assert.is(put.attributes["db.response.status_code"], "OK");
      assert.is(put.attributes["server.port"], port);
      assert.ok(put.attributes["sundial.attempts"] >= 2);
      assert.not.match(printed, /orders|paid/);
    }),
);

testThatNeeds(lackOfPythonPackage("gunicorn"), "the guide's hooks let gunicorn upgrade itself on USR2", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const cwd = scratchDirectory();
    const guide = readFileSync(join(ROOT, "docs/guides/python.md"), "utf8");
    const hooks = /```py\n([^`]*def when_ready[^`]*)```/.exec(guide)![1]!;
    const reportWorker = 'def post_fork(server, worker):\n    print("worker of", worker.ppid, flush=True)\n';
    const config = hooks.replace("Client()", `Client(["${cluster.addresses[0]}"])`) + reportWorker;
    writeFileSync(join(cwd, "gunicorn.conf.py"), config);
    const command = [
      ...pythonCommand("-m", "gunicorn", "--no-control-socket"),
      "--bind=127.0.0.1:0",
      "wsgiref.simple_server:demo_app",
    ];
    const gunicorn = start(command, { cwd });
    const masters = (): number[] => [...new Set(gunicorn.stdout().match(/\d+(?=\n)/g))].map(Number);
    const kv = cluster.client();
    try {
      await eventually("the first master has a worker", () => masters()[0]);
      gunicorn.process.kill("SIGUSR2");
      await eventually("the second master has a worker", () => masters()[1]);
      assert.ok(await kv.get("services/web/1"));
    } finally {
      kv.close();
      for (const pid of masters()) process.kill(pid, "SIGTERM");
      await gunicorn.ended;
    }
  }),
);

test.run();
