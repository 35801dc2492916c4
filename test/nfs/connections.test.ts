/** Who may connect, and what a new connection knows of the last. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { memfs } from "memfs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { mkdir3argsCodec } from "../../src/nfs/gen/nfs.ts";
import { type FileSystem, fromPromises, serveNfs } from "../../src/nfs/index.ts";
import { encodeXdr } from "../../src/xdr/index.ts";
import { run } from "../support/child-programs.ts";
import { eventually } from "../support/eventually.ts";
import { testThatNeeds } from "../support/needs.ts";
import { asUser, lackOfOtherUser, SOMEBODY_ELSE } from "../support/other-user.ts";
import { NfsCaller, sattr, statusOf, withNfs } from "./support.ts";

const inMemory = (): Promise<FileSystem> => fromPromises(memfs().fs.promises, "/");

/** A call of NFS without a credential, as a record. */
function record(xid: number, proc: number, args: Uint8Array = new Uint8Array(0)): Buffer {
  const words = [0x8000_0028 + args.length, xid, 0, 2, 100_003, 3, proc, 0, 0, 0, 0];
  return Buffer.concat([Buffer.from(Uint32Array.from(words).buffer).swap32(), args]);
}

test("a change that comes again after a reconnect, while it runs or later, is made once", async () => {
  const files = await inMemory();
  const waiting: (() => void)[] = [];
  let made = 0;
  const create: NonNullable<FileSystem["writer"]>["create"] = async (...args) => {
    if (made++ === 0) await new Promise<void>((resolve) => waiting.push(resolve));
    return files.writer!.create(...args);
  };
  const server = await serveNfs({ ...files, writer: { ...files.writer!, create } });
  const args = encodeXdr(mkdir3argsCodec, {
    where: { dir: (await files.root()).handle, name: "lock" },
    attributes: sattr(),
  });
  const replyOn = async (socket: Socket): Promise<Buffer> => (await once(socket, "data"))[0];
  const send = async (xid: number): Promise<Buffer> => {
    const socket = connect(server.port, server.host);
    socket.write(record(xid, 9, args));
    return replyOn(socket).finally(() => socket.destroy());
  };
  const lost = connect(server.port, server.host);
  lost.write(record(7, 9, args));
  const finish = await eventually("the first call runs", () => waiting[0]);
  lost.resetAndDestroy();
  // The reply to procedure 0 shows that the server has read the retransmission too.
  const next = connect(server.port, server.host);
  next.write(Buffer.concat([record(7, 9, args), record(1, 0)]));
  await replyOn(next);
  finish();
  const first = await replyOn(next);
  assert.is(first.readUInt32BE(28), 0);
  next.end();
  await once(next, "close");
  const last = connect(server.port, server.host);
  last.write(record(7, 9, args));
  assert.equal([await replyOn(last), made], [first, 1]);
  assert.is((await send(7)).readUInt32BE(28), 17, "another client sends the same call: EXIST");
  last.destroy();
  assert.is((await send(8)).readUInt32BE(28), 17, "another xid is another call: EXIST");
  await server.close();
});

testThatNeeds(
  lackOfOtherUser(),
  "another user of the machine is denied, unless admit lets it in",
  async () => {
    for (const [isAdmitted, reply] of [
      [false, "000000010000000100000005"],
      [true, "000000000000000000000000"],
    ] as const) {
      const server = await serveNfs(await inMemory(), { admit: () => isAdmitted });
      const script = `exec 3<>/dev/tcp/127.0.0.1/${server.port}; printf '${record(1, 0).toString("hex").replace(/../g, "\\x$&")}' >&3
      head -c 24 <&3 | tail -c 12 | od -An -tx1 | tr -d ' \\n'`;
      assert.is((await run(asUser(SOMEBODY_ELSE, ["bash", "-c", script]))).stdout, reply);
      await server.close();
    }
  },
);

test("what a file system throws that is no errno is reported, and the client is told IO", async () => {
  const [files, errors, bug] = [await inMemory(), [] as unknown[], new TypeError("a bug")];
  const server = await serveNfs(
    { ...files, lookup: () => Promise.reject(bug) },
    { onError: (error) => errors.push(error) },
  );
  const nfs = new NfsCaller(server.port);
  assert.is(await statusOf(nfs.lookup({ dir: await nfs.root(), name: "f" })), "IO");
  assert.equal(errors, [bug]);
  nfs.connection.close();
  await server.close();
});

test("an admit function that returns a promise is reported", async () => {
  const errors: unknown[] = [];
  const options = {
    admit: (async () => true) as never,
    onError: (error: unknown) => void errors.push(error),
  };
  await withNfs(await inMemory(), options, async (as) => void (await as(0).root()));
  assert.match(String(errors[0]), "admit returned a promise");
});

test("an address that others reach needs admit, and a misspelled option is refused", async () => {
  assert.match(
    (await serveNfs(await inMemory(), { host: "0.0.0.0" }).catch(String)) as string,
    "admit option",
  );
  const misspelled: object = { readonly: true };
  assert.match(
    (await fromPromises(memfs().fs.promises, "/", misspelled).catch(String)) as string,
    "option readonly",
  );
});

test.run();
