/** A `kv_server` whose memory for leases is full with about 9,500 of them. No real container is that small. */
import { runServer } from "../../../src/cli/kv-server/program.ts";
import { LeaseCapacity } from "../../../src/kv/native/node/lease-capacity.ts";

const { get: realMemory } = Object.getOwnPropertyDescriptor(LeaseCapacity.prototype, "memory")!;
Object.defineProperty(LeaseCapacity.prototype, "memory", {
  get() {
    return { ...realMemory!.call(this), limit: 2 ** 20 };
  },
});

await runServer(process.argv);
