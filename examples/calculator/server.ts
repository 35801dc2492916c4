/** The calculator's server: `node examples/calculator/server.ts [PORT]`. */
import { RpcServer } from "sundial-kv/oncrpc";
import { type CalcResult, calcV1Service } from "./calc.ts";

const INT_MAX = 2 ** 31 - 1;

function result(value: number): CalcResult {
  if (Math.abs(value) > INT_MAX) return { ok: false, problem: "the result is too large" };
  return { ok: true, value };
}

const server = new RpcServer({
  services: [
    calcV1Service({
      add: ({ left, right }) => result(left + right),
      divide: ({ left, right }) =>
        right === 0 ? { ok: false, problem: "cannot divide by zero" } : result(Math.trunc(left / right)),
    }),
  ],
});

const { host, port } = await server.listen({ port: Number(process.argv[2] ?? 7000) });
console.log(`the calculator listens on ${host}:${port}`);
process.once("SIGINT", () => server.close());
process.once("SIGTERM", () => server.close());
