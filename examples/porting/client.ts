/** The port of client.c. Run it with `node examples/porting/client.ts HOST tcp|udp COMMAND`. */
import { authSys, boundTransport, boundUdp, RpcClient, RpcError, RpcUdpClient } from "sundial-kv/oncrpc";
import { TALLY, TALLY_POST, TALLY_V1, TallyV1Client } from "./tally.ts";

function usage(): never {
  console.error("usage: client HOST tcp|udp COMMAND");
  console.error("commands: add AMOUNT, whoami sys|none, slow-add AMOUNT DELAY_MS TIMEOUT_MS, batch COUNT");
  process.exit(2);
}

const [host, protocol, command, ...args] = process.argv.slice(2);
if (host === undefined || (protocol !== "tcp" && protocol !== "udp")) usage();

const program = { host, prog: TALLY, vers: TALLY_V1 };
const rpc =
  protocol === "tcp"
    ? new RpcClient(boundTransport({ ...program, tcpKeepAlive: "slow" }))
    : new RpcUdpClient(boundUdp(program), { retransmission: { minMs: 500 } });
const tally = new TallyV1Client(rpc);

async function add(amount: number): Promise<void> {
  console.log(await tally.add(amount));
}

async function whoami(useAuthSys: boolean): Promise<void> {
  const { uid, gid } = await tally.whoami(useAuthSys ? { credential: authSys() } : {});
  console.log(`uid ${uid}, gid ${gid}`);
}

async function slowAdd(amount: number, delayMs: number, timeoutMs: number): Promise<void> {
  console.log(await tally.slowAdd({ amount, delayMs }, { timeoutMs }));
}

async function batch(count: number): Promise<void> {
  for (let amount = 1; amount <= count; amount++) await rpc.send(TALLY_POST, amount);
  console.log(await tally.total());
}

try {
  if (command === "add" && args.length === 1) await add(Number(args[0]));
  else if (command === "whoami" && args.length === 1) await whoami(args[0] === "sys");
  else if (command === "slow-add" && args.length === 3)
    await slowAdd(Number(args[0]), Number(args[1]), Number(args[2]));
  else if (command === "batch" && args.length === 1) await batch(Number(args[0]));
  else usage();
} catch (error) {
  if (!(error instanceof RpcError)) throw error;
  console.error(`${error.code}: ${error.message}`);
  process.exitCode = 1;
} finally {
  await rpc.close();
}
