import { test } from "uvu";
import * as assert from "uvu/assert";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";

/** The command, its input, and the value of the key k afterwards. Without a value, the input must be rejected. */
const CASES: readonly (readonly [command: string, input: string, value?: string])[] = [
  ["shell", 'put k {"a":1}'],
  ["shell", 'SET k ["a b"]'],
  ["shell", '-o json put -- k "{"a":1}"'],
  ["shell", "put k it's Bob's"],
  ["shell", "put k C:\\temp"],
  ["shell", "put k a\\"],
  ["shell", "put k “Ann”"],
  ["shell", `put k '{"a":1}'`, '{"a":1}'],
  ["shell", 'put k "{\\"a\\":1}" --wait="1s"', '{"a":1}'],
  ["shell", "put k 'it'\\''s'", "it's"],
  ["shell", 'put k user:"Ann B"', "user:Ann B"],
  ["shell", "put k a\\ b", "a b"],
  ["shell", "SET k Value\nGET k", "Value"],
  ["shell", "put k -\n  do\n  end\nrest\nend\nget k\n", "  do\n  end\nrest\n"],
  ["shell", "  put k -\r\n  a\r\n  end\r\n", "  a\n"],
  ["shell", "put j -\na\nend\nput k -\nb\nend\n", "b\n"],
  ["shell", "put k -\na\n", "a\n"],
  ["shell", "put k -\ndef f\nend\nrest\nend\n"],
  ["shell", "put k -\na\n  end\nget k\n"],
  ["shell", "txn\n  put k 1\n  end\nget k", "1"],
  ["shell", 'put k --wait 1s -- {"a":1}'],
  ["shell", "put k -\na\nEND\nget k\n"],
  ["shell", "put a/k 1\nmv --prefix a/ \\\n b/"],
  ["shell", "put a 1\ncp a k\\ \r\n --dry-run"],
  ["shell", "put k a\\\\", "a\\"],
  ["shell", 'import --exclude --dry-run\n{"key":"k","value":"1"}\nend'],
  ["shell", 'import --prefix a --prefix k\n{"key":"k","value":"1"}\nend'],
  ["shell", 'import --prefix k\n{"key":"k","value":"1"}\nend', "1"],
  ["shell", "put k -Vq9"],
  ["shell", "put k -- -Vq9", "-Vq9"],
  ["shell", "exit 2\nput k 1"],
  ["shell", "put k 1\nexit\nput k 2", "1"],
  ["txn", "put k \ufffd", "\ufffd"],
  ["txn", "put k 'Ann"],
  ["txn", "put k 'Ann'B"],
  ["txn", "put k “Ann”"],
  ["txn", "put k ‘Ann’"],
  ["txn", 'put k "“Ann”"', "“Ann”"],
  ["txn", "put k it's", "it's"],
  ["txn", 'put k {"a":1}', '{"a":1}'],
];

for (const [command, stdin, value] of CASES)
  test(`${command} ${value === undefined ? "rejects" : "stores the value of"} ${JSON.stringify(stdin)}`, async () => {
    const cluster = new FakeCluster(1);
    const { exitCode, stderr } = await runKvClient(cluster, [command], { stdin });
    assert.is(exitCode, value === undefined ? 2 : 0, stderr);
    const stored = cluster.store.get(Buffer.from("k"));
    assert.is(stored && Buffer.from(stored.value).toString(), value);
  });

test.run();
