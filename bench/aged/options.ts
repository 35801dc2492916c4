/** The command line of the `aged` part. */
import { parseArgs } from "node:util";
import { SHAPES } from "./plan.ts";

export interface Options {
  readonly subjects: readonly string[];
  readonly shapes: readonly string[];
  /** The numbers of compactions after which the cluster is measured, in ascending order. */
  readonly ages: readonly number[];
  readonly limitSeconds: number;
  /** The build that fills the history, and is then upgraded to the subject. */
  readonly agedBy: string | undefined;
  readonly servers: number;
  readonly memoryMib: number;
  readonly etcdMemoryMib: number;
  readonly firstPort: number;
  /** The file for the figures of the first subject, beside those of the second. */
  readonly json: string | undefined;
}

export function parseOptions(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      only: { type: "string", default: Object.keys(SHAPES).join() },
      after: { type: "string", default: "1" },
      limit: { type: "string", default: "1800" },
      "aged-by": { type: "string" },
      servers: { type: "string", default: "3" },
      "memory-mib": { type: "string", default: "512" },
      "etcd-memory-mib": { type: "string", default: "1024" },
      port: { type: "string", default: "21100" },
      json: { type: "string" },
    },
  });
  const count = (name: keyof typeof values, text: string | undefined = values[name]): number => {
    if (Number.isInteger(Number(text)) && Number(text) >= 1) return Number(text);
    throw new Error(`--${name} must be a whole number of at least 1; got ${text}`);
  };
  const shapes = values.only.split(",");
  const unknown = shapes.find((name) => !Object.hasOwn(SHAPES, name));
  if (unknown !== undefined)
    throw new Error(`unknown shape "${unknown}"; choose from ${Object.keys(SHAPES).join(", ")}`);
  const ages = values.after.split(",").map((age) => count("after", age));
  return {
    subjects: positionals.length > 0 ? positionals : [".", "etcd"],
    shapes,
    ages: ages.sort((a, b) => a - b),
    limitSeconds: count("limit"),
    agedBy: values["aged-by"],
    servers: count("servers"),
    memoryMib: count("memory-mib"),
    etcdMemoryMib: count("etcd-memory-mib"),
    firstPort: count("port"),
    json: values.json,
  };
}
