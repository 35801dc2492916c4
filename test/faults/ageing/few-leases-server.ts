/** A `kv_server` whose memory for leases is full with about 9,500 of them. No real container is that small. */
import { runServer } from "../../../src/cli/kv-server/program.ts";
import { LeaseCapacity } from "../../../src/kv/native/node/lease-capacity.ts";
import { LEASE_MEMORY_BYTES } from "../../../src/kv/native/policy.ts";

const { get: realMemory } = Object.getOwnPropertyDescriptor(LeaseCapacity.prototype, "memory")!;
Object.defineProperty(LeaseCapacity.prototype, "memory", {
  get() {
    return { ...realMemory!.call(this), limit: 9_500 * LEASE_MEMORY_BYTES };
  },
});

await runServer(process.argv);
