import { GZIP, problemOfFormat, type Signature, WRAPPERS } from "../../base/wrapped-file.ts";
import { LineError } from "./line-error.ts";

const SNAPSHOT: Signature = { at: 0, hex: "73756e64736e6170", problem: "this is a Sundial snapshot" };

/** The magic bytes by which import recognises binary files that are easily mistaken for an export. */
const BINARY_FORMATS: readonly Signature[] = [
  { ...GZIP, problem: `${GZIP.problem}, or use consul kv export if it is a Consul snapshot` },
  ...WRAPPERS,
  SNAPSHOT,
  {
    at: 16,
    hex: "edda0ced",
    problem:
      'this is an etcd snapshot; restore it with etcd, then import the output of etcdctl get "" --prefix -w json',
  },
];

/**
 * Passes the chunks of a file on.
 * @throws LineError if the first chunk has a known binary format
 */
export async function* unlessBinary(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let isFirst = true;
  for await (const chunk of chunks) {
    const problem = isFirst ? problemOfFormat(Buffer.from(chunk), BINARY_FORMATS) : undefined;
    if (problem !== undefined)
      throw new LineError(1, problem, problem === SNAPSHOT.problem ? "readAsSnapshot" : undefined);
    isFirst = false;
    yield chunk;
  }
}
