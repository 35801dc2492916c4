/** A cluster of Sundial and one of etcd, which run side by side with the same data. */
import { freePorts } from "../../test/support/free-ports.ts";
import type { ClientJob } from "../harness/interfaces-plan.ts";
import { type Contestant, type KvCluster, SERVERS } from "../harness/kv-cluster.ts";
import type { PartContext } from "../harness/part.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";
import type { Selection } from "./selection.ts";
import { type Command, run } from "./tools.ts";

const FILL_CALLERS = 8;

/** What all rows of one run share. */
export interface Setup extends PartContext {
  readonly rounds: number;
  readonly isSelected: Selection;
  readonly etcd: Contestant;
  readonly goClient: string;
}

export type Data = Pick<ClientJob, "keys" | "valueBytes" | "decoding">;

/** The leader of one cluster. */
export interface Store {
  readonly name: "sundial" | "etcd";
  readonly address: string;
  readonly httpAddress: string;
}

export interface Stores {
  readonly sundial: Store;
  readonly etcd: Store;
}

/** Starts both clusters and fills them. They end when `use` does. */
export async function withStores<T>(
  setup: Setup,
  data: Data,
  use: (stores: Stores) => Promise<T>,
): Promise<T> {
  await using clusters = new AsyncDisposableStack();
  const stop = (cluster: KvCluster): Promise<void> => cluster.stop();
  const etcd = clusters.adopt(await setup.etcd.start(), stop);
  const ports = await freePorts(2 * SERVERS);
  const httpPorts = ports.splice(SERVERS);
  const flags = (server: number): string[] => [`--http=${httpPorts[server]}`, "--http-data"];
  const sundial = clusters.adopt(await SundialCluster.start(setup.workspace, { ports, flags }), stop);
  const leader = await sundial.leader();
  const etcdAddress = etcd.addresses.split(",")[await etcd.leader()]!;
  const stores: Stores = {
    sundial: {
      name: "sundial",
      address: `127.0.0.1:${ports[leader]}`,
      httpAddress: `127.0.0.1:${httpPorts[leader]}`,
    },
    etcd: { name: "etcd", address: etcdAddress, httpAddress: etcdAddress },
  };
  for (const store of [stores.sundial, stores.etcd])
    await run(setup.workspace, fillCommand(setup, store, data));
  return await use(stores);
}

/** Returns the command that writes the data with the store's Go client, and puts `prefix` in front of each key. */
export function fillCommand({ goClient }: Setup, { name, address }: Store, data: Data, prefix = ""): Command {
  return [goClient, "fill", name, address, JSON.stringify({ ...data, callers: FILL_CALLERS }), prefix];
}

/**
 * Returns the number of writes that the keys of the data have had.
 * @throws Error if a key is missing, or has a wrong value
 */
export async function countWrites(setup: Setup, { name, address }: Store, data: Data): Promise<number> {
  return Number(
    await run(setup.workspace, [setup.goClient, "versions", name, address, JSON.stringify(data)]),
  );
}
