import { EventEmitter } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NewestConnections } from "../../../../src/kv/front/http/newest-connections.ts";

class FakeSocket extends EventEmitter {
  readonly remoteAddress = "client";
  readonly bytesWritten = 0;
  remotePort = 0;
  output = "";
  destroyed = false;

  write(text: string): void {
    this.output += text;
  }

  destroy(): this {
    this.destroyed = true;
    return this;
  }
}

test("at the limit, requests in progress keep their connections and an unused connection gets a 503", () => {
  const server = new EventEmitter();
  const connections = new NewestConnections(server, { limit: 16, limitSource: "max_connections" }, true);
  const sockets: FakeSocket[] = [];
  const accept = (count: number): void => {
    for (let number = 0; number < count; number++) {
      sockets.push(Object.assign(new FakeSocket(), { remotePort: sockets.length }));
      server.emit("connection", sockets.at(-1));
    }
  };
  accept(16);
  const releases = sockets.map(({ remotePort }) => connections.keep(`client:${remotePort}`, "ann"));
  assert.is(releases.indexOf(undefined), 15);
  // The end of a pipelined request does not end the protection of the first request.
  connections.keep("client:0", "ann")!();
  accept(3);
  assert.is(
    sockets.findIndex(({ destroyed }) => destroyed),
    15,
  );
  assert.match(sockets[15]!.output, /^HTTP\/1.1 503 .*retry-after: 1/s);

  // A 503 would be wrong here, because the request may have changed something.
  releases[0]!();
  accept(2);
  assert.equal([sockets[0]!.destroyed, sockets[0]!.output], [true, ""]);
});

test.run();
