import type { Procedure, RpcService } from "../../src/oncrpc/index.ts";
import type { Codec } from "../../src/xdr/index.ts";

/** The program of test/system/interop/c/counter.x. */
const COUNTER_PROG = 0x2000_4354;
const FILLER_MAX = 8000;

export interface CountArgs {
  readonly add: number;
  /** Bytes that the reply is to be filled with. */
  readonly fill: number;
}

export interface CountRes {
  readonly total: number;
  readonly filler: Uint8Array;
}

const countArgsCodec: Codec<CountArgs> = {
  encode(writer, { add, fill }) {
    writer.int32(add);
    writer.uint32(fill);
  },
  decode: (reader) => ({ add: reader.int32(), fill: reader.uint32() }),
};

const countResCodec: Codec<CountRes> = {
  encode(writer, { total, filler }) {
    writer.int32(total);
    writer.varOpaque(filler, FILLER_MAX);
  },
  decode: (reader) => ({ total: reader.int32(), filler: reader.varOpaque(FILLER_MAX) }),
};

export const COUNTER_ADD: Procedure<CountArgs, CountRes> = {
  name: "COUNTER_ADD",
  prog: COUNTER_PROG,
  vers: 1,
  proc: 1,
  args: countArgsCodec,
  result: countResCodec,
};

/** The program, on a counter of its own. */
export function counterService(): RpcService {
  let total = 0;
  const handler = ({ add, fill }: CountArgs): CountRes => {
    total += add;
    return { total, filler: new Uint8Array(fill) };
  };
  return {
    name: "COUNTER",
    prog: COUNTER_PROG,
    vers: 1,
    procedures: new Map([[1, { procedure: COUNTER_ADD, handler }]]),
  };
}
