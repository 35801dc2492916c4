/** The port of server.c. Run it with `node examples/porting/server.ts [--no-cache]`. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Authenticate, AuthStat, serveRpc } from "sundial-kv/oncrpc";
import { TALLY_WHOAMI, type TallyV1Handlers, tallyV1Service } from "./tally.ts";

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

const udp = process.argv.includes("--no-cache") ? ({ duplicateCache: false } as const) : {};

await serveRpc({ services: [tallyV1Service(handlers)], authenticate, udp, host: "127.0.0.1" });

// serveRpc closes the server on these signals. With a listener, the process then exits with 0 instead of being killed.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => console.log("stopping"));
console.log("ready");
