/** What the recorder and the test of a gateway's data share. The caller needs a network namespace of its own. */
import { certificates, KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { RealEtcd } from "../../support/real-etcd.ts";
import { certsOf } from "./certified.ts";
import { HTTP_FLAGS } from "./secret-grant.ts";

const INDEX_PREFIX = "__sundial/lock/";

/** Restarts a one-member etcd with another data directory. */
export async function useDataDirectory(etcd: RealEtcd, directory: string): Promise<void> {
  await etcd.kill(0);
  etcd.startMember(0, [`--data-dir=${directory}`]);
  await eventually("etcd is up", () => etcd.ctl("endpoint", "health"));
}

/** Starts a gateway that requires certificates, and runs `body` with a client of the user `admin`. */
export async function withGateway(
  etcd: RealEtcd,
  executable: string,
  body: (kv: KvClient, address: string) => Promise<void>,
  moreFlags: readonly string[] = [],
): Promise<void> {
  const flags = [`--certs=${await certsOf("localhost")}`, "--request-timeout-ms=60000", ...HTTP_FLAGS];
  const { address, program } = await etcd.gateway([...flags, ...moreFlags], {}, executable);
  const transport = certificates(await certsOf("admin"));
  const kv = new KvClient({ servers: [address], timeoutMs: 60_000, transport });
  try {
    await body(kv, address);
  } finally {
    kv.close();
    program.process.kill("SIGKILL");
    await program.ended;
  }
}

/** Returns the base64 value and the revision of the epoch record, or undefined if there is none. */
export async function epochRecordOf(etcd: RealEtcd): Promise<object | undefined> {
  const [record] = JSON.parse(await etcd.ctl("get", "__sundial/epoch", "--write-out=json")).kvs ?? [];
  return record && { value: record.value, modRevision: record.mod_revision };
}

/** Returns the lock entries that the gateways' index names, or undefined while a counter marks the index as incomplete. */
export async function indexedEntries(etcd: RealEtcd): Promise<string[] | undefined> {
  const under = async (prefix: string): Promise<{ key: string; value?: string }[]> =>
    JSON.parse(await etcd.ctl("get", prefix, "--prefix", "--write-out=json")).kvs ?? [];
  const textOf = (base64: string = ""): string => Buffer.from(base64, "base64").toString("latin1");
  if (!(await under("__sundial/number/")).every(({ value }) => textOf(value).endsWith("\n")))
    return undefined;
  return (await under(INDEX_PREFIX)).map(({ key }) => textOf(key).slice(INDEX_PREFIX.length));
}
