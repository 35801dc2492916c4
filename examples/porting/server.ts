/** The port of server.c. Run it with `npx tsx examples/porting/server.ts [--no-cache]`. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Authenticate, AuthStat, RpcServer, registerWithRpcbind } from "sundial-kv/oncrpc";
import { TALLY, TALLY_V1, TALLY_WHOAMI, type TallyV1Handlers, tallyV1Service } from "./tally.ts";

let total = 0;

const handlers: TallyV1Handlers = {
  add(amount) {
    total += amount;
    return total;
  },

  total() {
    return total;
  },

  whoami({ credential }) {
    if (credential.flavor !== "sys") throw new Error("authenticate should have denied this call");
    return { uid: credential.uid, gid: credential.gid };
  },

  async slowAdd({ amount, delayMs }, context) {
    console.log("slow call started");
    const removeListener = context.onGone(() => console.log("the client disconnected"));
    await sleep(delayMs);
    removeListener();
    total += amount;
    return total;
  },

  post(amount, context) {
    context.noReply();
    total += amount;
  },
};

const authenticate: Authenticate = ({ proc, credential }) => {
  if (proc === TALLY_WHOAMI.proc && credential.flavor !== "sys") return AuthStat.AUTH_TOOWEAK;
  return AuthStat.AUTH_OK;
};

const udpOptions = process.argv.includes("--no-cache") ? { duplicateCache: false as const } : {};

const server = new RpcServer({
  services: [tallyV1Service(handlers)],
  authenticate,
  // Finish each call before the next one starts, as svc_run does.
  oneCallAtATime: true,
});
const tcp = await server.listen({ host: "127.0.0.1" });
const udp = await server.listenUdp({ host: "127.0.0.1" }, udpOptions);
const registration = await registerWithRpcbind([
  { prog: TALLY, vers: TALLY_V1, netid: "tcp", at: tcp },
  { prog: TALLY, vers: TALLY_V1, netid: "udp", at: udp },
]);

async function stop(): Promise<void> {
  // Finish the calls in progress even if rpcbind is down.
  await registration.unregister().catch((error) => console.error(`cannot unregister: ${error.message}`));
  await server.close();
}

process.once("SIGINT", stop);
process.once("SIGTERM", stop);
console.log("ready");
