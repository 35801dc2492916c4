// test-limit-ms: 400000
// test-budget-s: 25
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { goCommand, lackOfGo, succeed } from "../../support/languages.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";

/** A span as OpenTelemetry's exporter for standard output prints it. */
interface ExportedSpan {
  readonly Name: string;
  readonly SpanContext: { readonly SpanID: string };
  readonly Parent: { readonly SpanID: string };
  readonly Attributes: readonly Readonly<Record<string, unknown>>[];
}

testThatNeeds(
  lackOfGo(),
  "Go: the OpenTelemetry example exports the span of a put that failed over",
  async () => {
    const example = await goCommand(".", join(ROOT, "examples/store/tracing-go"));
    await withLocalServer(async ({ addresses }) => {
      const broken = await TcpProxy.listen(0);
      broken.redirect(undefined);
      const env = { SUNDIAL_SERVERS: [`${broken.host}:${broken.port}`, ...addresses].join() };
      const output = await succeed(example, { env }).finally(() => broken.close());
      const spans = output
        .trim()
        .split("\n")
        .map((line): ExportedSpan => JSON.parse(line));
      assert.equal(
        spans.map(({ Name }) => Name),
        ["sundial put", "save greeting"],
      );
      const [put, parent] = spans as [ExportedSpan, ExportedSpan];
      const attributes = new Map(put.Attributes.flatMap((attribute) => Object.entries(attribute)));
      assert.is(put.Parent.SpanID, parent.SpanContext.SpanID);
      assert.is(attributes.get("db.response.status_code"), "OK");
      assert.is(`${attributes.get("server.address")}:${attributes.get("server.port")}`, addresses[0]);
      assert.ok(Number(attributes.get("sundial.attempts")) >= 2);
      assert.not.match(output, "Hello World");
    });
  },
);

test.run();
