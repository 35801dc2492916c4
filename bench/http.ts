import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../test/support/free-ports.ts";
import type { Comparison } from "./harness/comparison.ts";
import { KEY_PREFIX, KEY_SPACE, type KvCluster, SERVERS, VALUE_BYTES } from "./harness/kv-cluster.ts";
import { ownMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const CLIENTS = 64;
const STREAMS = 1_000;
const VALUE = "v".repeat(VALUE_BYTES);
const OPERATIONS = ["put", "get"] as const;

/** A request for a key, and what a right answer ends with. */
type Dialect = Record<(typeof OPERATIONS)[number], readonly [(key: string) => string, RegExp]>;

const request = (line: string, body = ""): string =>
  `${line} HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
const base64 = (text: string): string => Buffer.from(text).toString("base64");

const SUNDIAL: Dialect = {
  put: [(key) => request(`PUT /v1/keys/${key}`, VALUE), /\{"revision":\d+\}\n$/],
  get: [(key) => request(`GET /v1/keys/${key}`), new RegExp(`\n${VALUE}$`)],
};
/** Depending on its build, etcd's JSON encoder writes a space after each comma. */
const ETCD: Dialect = {
  put: [(key) => request("POST /v3/kv/put", `{"key":"${base64(key)}","value":"${base64(VALUE)}"}`), /"\}\}$/],
  get: [(key) => request("POST /v3/kv/range", `{"key":"${base64(key)}"}`), /dg=="\}\], ?"count":"1"\}$/],
};

/** `--http-data` beside etcd's JSON gateway. */
export const http: Part = {
  name: "http",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick, progress } = context;
    await prepareSundial(workspace);
    const etcd = await prepareEtcd(workspace);
    const rates = { sundial: { put: [], get: [] }, peer: { put: [], get: [] } } as Record<
      "sundial" | "peer",
      Record<"put" | "get", number[]>
    >;
    const streamsMb: number[] = [];
    const measure = async (
      side: "sundial" | "peer",
      cluster: KvCluster,
      port: number,
      dialect: Dialect,
    ): Promise<void> => {
      const total = quick ? KEY_SPACE : 3 * KEY_SPACE;
      const before = (await cluster.contents()).revision;
      for (const operation of OPERATIONS) {
        await load(port, dialect[operation], KEY_SPACE);
        rates[side][operation].push(await load(port, dialect[operation], total));
      }
      const { keys, revision } = await cluster.contents();
      if (keys !== KEY_SPACE || revision - before !== KEY_SPACE + total)
        throw new Error(`${side}: ${keys} keys, revision ${revision}`);
    };
    for (let round = 1; round <= (quick ? 1 : 3); round++) {
      progress(`http, round ${round}`);
      const ports = await freePorts(SERVERS);
      const ours = await SundialCluster.start(workspace, {
        flags: (at) => [`--http=${ports[at]}`, "--http-data"],
      });
      const leader = await ours.leader();
      // On a server whose heap has not grown yet.
      const follower = (leader + 1) % SERVERS;
      streamsMb.push(await idleStreamsMb(ports[follower]!, ours.pids[follower]!));
      await measure("sundial", ours, ports[leader]!, SUNDIAL);
      await ours.stop();
      if (typeof etcd === "string") continue;
      const theirs = await etcd.start();
      await measure(
        "peer",
        theirs,
        Number(theirs.addresses.split(",")[await theirs.leader()]!.split(":").at(-1)),
        ETCD,
      );
      await theirs.stop();
    }
    const peerName = typeof etcd === "string" ? "etcd" : etcd.name;
    const comparisons = OPERATIONS.map(
      (operation): Comparison => ({
        benchmark: `${operation} by HTTP, ${CLIENTS} clients`,
        unit: "ops/s",
        sundial: rates.sundial[operation],
        peer: rates.peer[operation],
        peerName,
        target: { kind: "atLeast", ratio: 1 },
      }),
    );
    comparisons.push({
      benchmark: `${STREAMS} idle event streams`,
      unit: "MB",
      sundial: streamsMb,
      peer: [],
      peerName: "",
      target: { kind: "within", value: 50 },
    });
    return { comparisons, measured: [], missing: typeof etcd === "string" ? [etcd] : [] };
  },
};

/** Each client has a connection, and one request at a time. @returns requests per second */
async function load(port: number, [requestFor, end]: Dialect["put"], total: number): Promise<number> {
  let next = 0;
  const startMs = performance.now();
  const client = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const socket = connect({ port, host: "127.0.0.1", noDelay: true })
        .setEncoding("latin1")
        .on("error", reject);
      let answer = "";
      const send = (): void => {
        answer = "";
        if (next < total) socket.write(requestFor(`${KEY_PREFIX}${next++ % KEY_SPACE}`));
        else socket.end(resolve);
      };
      socket.on("data", (text: string) => {
        answer += text;
        if (!answer.startsWith("HTTP/1.1 20")) reject(new Error(answer));
        else if (end.test(answer)) send();
      });
      socket.setTimeout(30_000, () => reject(new Error(`no right answer: ${answer}`)));
      send();
    });
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return (1_000 * total) / (performance.now() - startMs);
}

/** Each watches another prefix. */
async function idleStreamsMb(port: number, pid: number): Promise<number> {
  const before = ownMemoryBytes(pid);
  const sockets: Socket[] = [];
  for (let at = 0; at < STREAMS; at++) {
    const socket = connect(port, "127.0.0.1");
    sockets.push(socket);
    socket.write(request(`GET /v1/events?prefix=idle/${at}/`));
    const answer = String((await once(socket, "data"))[0]);
    if (!answer.startsWith("HTTP/1.1 200")) throw new Error(answer);
  }
  // Each has renewed its call by then.
  await sleep(22_000);
  const grownBytes = ownMemoryBytes(pid) - before;
  for (const socket of sockets) socket.destroy();
  return grownBytes / 1e6;
}
