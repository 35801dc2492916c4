/** The heavy clients. A server may refuse them or close their connections, so their failures are only counted. */
import { once } from "node:events";
import type { TLSSocket } from "node:tls";
import { KV_GET, KV_PUT, KV_WATCH_PREVIOUS, KvConsistency } from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { concat, words } from "../../support/bytes.ts";
import { requestHead, statusesIn } from "../../support/http-api.ts";
import { call } from "../../support/kv-calls.ts";
import { currentRevision, newName } from "../ageing/requests.ts";
import type { Clients } from "./clients.ts";
import { isNoSpace } from "./fill.ts";
import type { LimitedServer } from "./limited-server.ts";
import { MIB } from "./peak-memory.ts";
import { LARGE_VALUE, largeKey, MEDIUM_KEY, SMALL_KEY, type Store, WATCHED_VALUE } from "./store.ts";
import type { Tally } from "./tally.ts";
import { awaitChange, WATCHER_TIMEOUT_MS } from "./watcher.ts";

const LAST_FRAGMENT = 0x8000_0000;
/** More responses than the kernel's socket buffers hold. */
const UNREAD_GETS = 6;
const STALLED_BODY = LARGE_VALUE.subarray(0, 1_000_000);

export interface LoadContext {
  readonly server: LimitedServer;
  readonly store: Store;
  readonly clients: Clients;
  readonly tally: Tally;
}

/** What a connected client does in the burst, when all clients act at once. */
export type Action = () => Promise<unknown>;

export interface Load {
  /** Connects one client, and returns its action, if it has one. */
  connect(index: number): Promise<Action | undefined>;
  /** Runs once, at the start of the burst. */
  readonly trigger?: Action;
}

export type LoadName =
  | "idle connections"
  | "watchers"
  | "large puts"
  | "large gets"
  | "slow readers"
  | "stalled uploads"
  | "HTTP clients"
  | "backups";

export const LOADS: Readonly<Record<LoadName, (context: LoadContext) => Load | Promise<Load>>> = {
  "idle connections": idleConnections,
  watchers,
  "large puts": largePuts,
  "large gets": largeGets,
  "slow readers": slowReaders,
  "stalled uploads": stalledUploads,
  "HTTP clients": httpClients,
  backups,
};

async function connectedClient({ server, clients }: LoadContext, firstKey: string): Promise<KvClient> {
  const kv = clients.kv([server]);
  await kv.get(firstKey);
  return kv;
}

/** Each client reads 300 kB, and stays connected. */
function idleConnections(context: LoadContext): Load {
  return { connect: () => connectedClient(context, MEDIUM_KEY).then(() => undefined) };
}

/** All clients receive 100 kB at once. A full store refuses the put, so they then get the previous value of a deletion. */
async function watchers({ server, store, clients, tally }: LoadContext): Promise<Load> {
  const kv = clients.kv([server]);
  const key = store.takeWatchedKey();
  const watched = { key, from: (await currentRevision(kv)) + 1, flags: KV_WATCH_PREVIOUS };
  return {
    async connect() {
      const stub = clients.stub(server, WATCHER_TIMEOUT_MS);
      const outcome = awaitChange(stub, watched);
      await stub.null();
      return async () => tally.add((await outcome).kind);
    },
    trigger: () =>
      tally.record(
        "changed",
        kv
          .put(key, WATCHED_VALUE)
          .catch((error) => (isNoSpace(error) ? kv.delete(key) : Promise.reject(error))),
      ),
  };
}

function largePuts(context: LoadContext): Load {
  const { store, tally } = context;
  return {
    async connect() {
      const kv = await connectedClient(context, SMALL_KEY);
      return () => tally.record("stored", store.put(kv, newName("put/"), LARGE_VALUE));
    },
  };
}

function largeGets(context: LoadContext): Load {
  return {
    async connect(index) {
      const kv = await connectedClient(context, SMALL_KEY);
      return async () => {
        await context.tally.record("read", kv.get(largeKey(index)));
        await context.tally.record("read in a transaction", kv.txn().get(largeKey(index)).commit());
      };
    },
  };
}

/** Each client requests large values, and reads none. */
function slowReaders({ server, clients }: LoadContext): Load {
  return {
    async connect(index) {
      const stream = await clients.unreadStream(server);
      const get = call(KV_GET.proc, opaque(largeKey(index)), words(0, 0, KvConsistency.KV_LINEARIZABLE));
      return async () => {
        for (let sent = 0; sent < UNREAD_GETS; sent++) stream.write(concat(recordMark(get.length), get));
      };
    },
  };
}

/** Each client sends most of a large put, and never the rest. */
function stalledUploads({ server, clients }: LoadContext): Load {
  const noSession = words(0, 0, 0, 0);
  const head = call(KV_PUT.proc, noSession, opaque("stalled"), words(LARGE_VALUE.length));
  const conditionBytes = 4;
  return {
    async connect() {
      const stream = await clients.unreadStream(server);
      return async () => {
        stream.write(concat(recordMark(head.length + LARGE_VALUE.length + conditionBytes), head));
        stream.write(STALLED_BODY);
      };
    },
  };
}

/** Equal shares of slow readers, stalled uploads, event streams, large gets and large puts. */
function httpClients({ server, store, clients, tally }: LoadContext): Load {
  const get = requestHead(`GET keys/${largeKey(0)}`);
  const putHead = (key: string): string =>
    requestHead(`PUT keys/${key}`, `content-length: ${LARGE_VALUE.length}`);
  const send = async (
    socket: TLSSocket,
    head: string,
    body: Buffer = Buffer.of(),
  ): Promise<number | undefined> => {
    socket.write(head);
    socket.write(body);
    const [start] = await once(socket, "data");
    const [status] = statusesIn(String(start));
    tally.add(`with status ${status}`);
    return status;
  };
  const roles: readonly ((socket: TLSSocket) => Promise<unknown>)[] = [
    async (socket) => socket.write(get.repeat(UNREAD_GETS)),
    async (socket) => [putHead("stalled"), STALLED_BODY].map((part) => socket.write(part)),
    (socket) => send(socket, requestHead("GET events?prefix=http/")),
    (socket) => send(socket, get),
    async (socket) => {
      const key = newName("http/");
      const status = await send(socket, putHead(key), LARGE_VALUE);
      if (status !== undefined && status < 300) store.ledger.valueSizes.set(key, LARGE_VALUE.length);
    },
  ];
  return {
    async connect(index) {
      const socket = await clients.httpsSocket(server);
      return () => roles[index % roles.length]!(socket).catch(() => tally.add("closed"));
    },
  };
}

/** The download begins while the other loads connect, because a full store takes several seconds. */
function backups({ server, clients, tally }: LoadContext): Load {
  const download = async (): Promise<void> => {
    let bytes = 0;
    for await (const chunk of await clients.kv([server]).snapshot()) {
      tally.add("MiB read", Math.floor((bytes + chunk.length) / MIB) - Math.floor(bytes / MIB));
      bytes += chunk.length;
    }
  };
  return {
    async connect() {
      const done = tally.record("complete", download());
      return () => done;
    },
  };
}

function recordMark(recordBytes: number): Uint8Array {
  return words(LAST_FRAGMENT + recordBytes);
}

/** Encodes ASCII text as XDR's variable-length opaque data. */
function opaque(text: string): Uint8Array {
  return concat(words(text.length), Buffer.from(text), new Uint8Array(-text.length & 3));
}
