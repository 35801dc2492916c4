/** The calculator's client: `node examples/calculator/client.ts LEFT + RIGHT [PORT]`, or with `/`. */
import { RpcClient, RpcError, tcpTransport } from "sundial-kv/oncrpc";
import { CalcV1Client } from "./calc.ts";

const INT_MIN = -(2 ** 31);
const INT_MAX = 2 ** 31 - 1;
const PORT_MAX = 65_535;

function endWithUsage(): never {
  console.error("usage: client.ts LEFT + RIGHT [PORT], or LEFT / RIGHT [PORT]");
  process.exit(2);
}

/** A number that does not fit into an int could not be encoded: it is told here, not in an XdrError. */
function wholeNumber(text: string, least: number, most: number): number {
  const value = /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= least && value <= most) return value;
  console.error(`"${text}" is not a whole number from ${least} to ${most}`);
  endWithUsage();
}

const [left, operator, right, port = "7000", ...others] = process.argv.slice(2);
if (left === undefined || right === undefined || others.length > 0) endWithUsage();
if (operator !== "+" && operator !== "/") endWithUsage();
const args = { left: wholeNumber(left, INT_MIN, INT_MAX), right: wholeNumber(right, INT_MIN, INT_MAX) };
const address = { host: "localhost", port: wholeNumber(port, 1, PORT_MAX) };

const rpc = new RpcClient(tcpTransport(address), { timeoutMs: 2000 });
const calc = new CalcV1Client(rpc);
try {
  const result = operator === "/" ? await calc.divide(args) : await calc.add(args);
  console.log(result.ok ? result.value : result.problem);
} catch (error) {
  if (!(error instanceof RpcError)) throw error;
  console.error(`${error.message}. Is the server running?`);
  process.exitCode = 1;
} finally {
  await rpc.close();
}
