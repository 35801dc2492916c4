import { test } from "uvu";
import * as assert from "uvu/assert";
import { etcdOptions } from "../../../src/cli/kv-server/etcd-options.ts";

function urlsWithPassword(etcd: string): readonly string[] {
  return etcdOptions({ engine: "etcd", etcd, etcdUser: "root:secret" }, {}).urls;
}

test("a password is not sent to another machine in plain text by default", () => {
  const advice = /sent to db1:2379 in plain text; use https:\/\/db1:2379, or .* http:\/\/db1:2379$/;
  for (const etcd of ["db1", "localhost,db1:2379", "http://db2,db1"])
    assert.throws(() => urlsWithPassword(etcd), advice);
  const env = { ETCDCTL_ENDPOINTS: "db1", ETCDCTL_USER: "root", ETCDCTL_PASSWORD: "secret" };
  assert.throws(() => etcdOptions({ engine: "etcd" }, env), advice);
});

test("a password may go to a loopback address, and to an endpoint with a scheme", () => {
  assert.equal(urlsWithPassword("localhost,127.0.0.2:1,[::1]"), [
    "http://localhost:2379",
    "http://127.0.0.2:1",
    "http://[::1]:2379",
  ]);
  assert.equal(urlsWithPassword("http://db1"), ["http://db1:2379"]);
  assert.equal(urlsWithPassword("https://db1"), ["https://db1:2379"]);
});

test.run();
