import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromLocalPort, reservedPorts } from "../../../src/oncrpc/stream/local-end.ts";
import { failureOf } from "../../support/failure.ts";

test("the blacklist may have comments, blank lines, a byte order mark and CRLF line ends", () => {
  const allowed = reservedPorts("\ufeff700\r\n# 701\r\n\r\n  921\t# lwresd 922\r\n1000");
  assert.equal(
    reservedPorts("").filter((port) => !allowed.includes(port)),
    [700, 921, 1000],
  );
});

test("reservedPort tries each port once, and never the ports of IMAPS and kadmin", async () => {
  const tried: number[] = [];
  await failureOf(
    fromLocalPort({ reservedPort: true }, async (port) => {
      tried.push(port);
      throw Object.assign(new Error("in use"), { code: "EADDRINUSE" });
    }),
  );
  assert.ok(tried.length > 300);
  assert.is(new Set(tried).size, tried.length);
  assert.not(tried.includes(993) || tried.includes(749));
});

test.run();
