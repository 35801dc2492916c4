import { KvRefusedError } from "../../../kv/client/errors.ts";
import { addExpiring } from "../../../kv/client/locks/leased-put.ts";
import { NOT_A_WHOLE_NUMBER } from "../../../kv/protocol/frozen-texts.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { OUTSIDE_COUNTER_RANGE } from "../arguments/option-values.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, parseData, quoteData } from "../data-text.ts";
import { render } from "../output/output-format.ts";
import { withCondition } from "../write-condition.ts";

export async function incr(
  context: CommandContext,
  keyText: string,
  number: number,
  { ttl: ttlMs, ifExists = false }: { readonly ttl?: number; readonly ifExists?: boolean },
): Promise<void> {
  const { hex, output } = context.options;
  const key = Buffer.from(parseData(keyText, hex));
  const kv = context.connect();
  const adding = withCondition(key, hex, undefined, () =>
    addExpiring(kv, key, number, ttlMs === undefined ? { ifExists } : { ttlMs }),
  );
  const { revision, results } = await adding.catch(async (error: unknown) => {
    if (!(error instanceof KvRefusedError && error.message.includes(NOT_A_WHOLE_NUMBER))) throw error;
    // Show the value, because an invisible character, such as the newline from echo, may be why it is not a number.
    const pair = await kv.get(key).catch(() => undefined);
    const value = pair === undefined ? "" : `: the value is ${quoteData(pair.value, hex)}`;
    const digits = /^\s*(-?\d+)\s+$/.exec(pair?.value.toString() ?? "")?.[1];
    const advice =
      digits === undefined
        ? ""
        : `; editors and echo add a newline, so put the value ${digits} again without it, or import with --trim-newline`;
    const isTooLarge =
      /^-?\d+$/.test(String(pair?.value)) && !Number.isSafeInteger(Number(String(pair?.value)));
    const problem = isTooLarge
      ? error.message.replace(NOT_A_WHOLE_NUMBER, OUTSIDE_COUNTER_RANGE)
      : error.message;
    throw new CommandFailure(ExitCode.REFUSED, `${problem}${value}${advice}`, error.code);
  });
  const [sum] = results;
  const text = await render(output, {
    simple: () => `${sum}\n`,
    json: () => ({ status: "OK", number: sum, revision }),
    table: () => ({
      titles: ["KEY", ">NUMBER", ">REVISION"],
      rows: [[formatData(key, hex), String(sum), String(revision)]],
    }),
  });
  context.io.stdout.reportWrite();
  await context.io.stdout.write(text);
}
