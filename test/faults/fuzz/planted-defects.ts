/** Servers that do something wrong, to see that the fuzzer notices. */
import { openSync } from "node:fs";
import { AuthStat, type RpcServerOptions, type RpcService } from "../../../src/oncrpc/index.ts";
import { gauntletServices } from "../../support/gauntlet/gauntlet-service.ts";

export const DEFECTS = [
  "takes padding that is not zero",
  "takes bytes left over",
  "takes any credential",
  "takes deeper trees",
  "does not answer",
  "answers something else",
  "throws where nobody catches",
  "rejects where nobody catches",
  "keeps every argument",
  "leaves files open",
] as const;
export type Defect = (typeof DEFECTS)[number];

/** What a defective server is made with. */
export function withDefect(defect: Defect | undefined): Partial<RpcServerOptions> {
  switch (defect) {
    case undefined:
      return {};
    case "takes padding that is not zero":
      return { xdr: { allowNonZeroPadding: true } };
    case "takes bytes left over":
      return { xdr: { allowTrailingBytes: true } };
    case "takes deeper trees":
      return { xdr: { depthLimit: 129 } };
    case "takes any credential":
      return { authenticate: () => AuthStat.AUTH_OK };
    default:
      return { services: gauntletServices().map((service) => spoiled(service, defect)) };
  }
}

function throwIt(): never {
  throw new Error("nobody catches this");
}

const kept: unknown[] = [];

/** The service, with a GAUNTLET_CHOICE that goes wrong for some arguments. */
function spoiled(service: RpcService, defect: Defect): RpcService {
  const procedures = new Map(service.procedures);
  for (const [proc, row] of procedures) {
    if (row.procedure.name !== "GAUNTLET_CHOICE") continue;
    procedures.set(proc, {
      ...row,
      handler: (args) => {
        switch (defect) {
          case "leaves files open":
            openSync("/dev/null", "r");
            return args;
          case "does not answer":
            return args.color === 1 ? new Promise(() => {}) : args;
          case "answers something else":
            return args.number === 1 ? { ...args, number: 2 } : args;
          case "throws where nobody catches":
            if (args.number === 2) setImmediate(throwIt);
            return args;
          case "rejects where nobody catches":
            if (args.number === 2) void Promise.resolve().then(throwIt);
            return args;
          default:
            kept.push(new Uint8Array(256 * 1024).fill(1));
            return args;
        }
      },
    });
  }
  return { ...service, procedures };
}
