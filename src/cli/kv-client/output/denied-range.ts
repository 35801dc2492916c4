import type { Command } from "commander";
import { spansText } from "../../../kv/client/calls/missing-right.ts";
import type { KvDeniedError } from "../../../kv/client/errors.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, type KvRight } from "../../../kv/gen/kv.ts";
import type { KeySpan } from "../../../kv/protocol/arguments.ts";
import { Allowance, isBefore } from "../../../kv/protocol/model/allowance.ts";
import { spanText } from "../../../kv/protocol/span-text.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData } from "../data-text.ts";
import { grantAdvice } from "./grant-advice.ts";

const DENIALS_SHOWN = 3;

/**
 * Adds to a permission error which denials apply, which keys the user may use, and which grant is missing. The server's
 * response does not say, so this is derived from the user's permissions. Returns the error unchanged if there is nothing to add.
 */
export async function withDeniedRange(
  context: CommandContext,
  command: Command,
  error: KvDeniedError,
): Promise<Error> {
  const { needed = {} } = error;
  const { reads = [], writes = [], cluster, forWriters } = needed;
  if (reads.length + writes.length === 0 && cluster !== true && forWriters !== true) return error;
  const user = await context
    .connect()
    .access.whoami()
    .catch(() => undefined);
  if (user === undefined || user.unrestricted) return error;
  const causes = [
    ...causesOf(user.rights, reads, KV_MAY_READ, "read"),
    ...causesOf(user.rights, writes, KV_MAY_WRITE, "write"),
  ];
  const grant = grantAdvice(user, needed);
  if (causes.length === 0 && grant === undefined) return error;
  const canExclude = command.options.some(({ long }) => long === "--exclude");
  const isDenied = user.rights.some((right) => right.denied && overlaps(right, [...reads, ...writes]));
  const sentences = [error.message, ...causes];
  if (canExclude && isDenied) sentences.push("--exclude can leave out denied keys");
  if (grant !== undefined) sentences.push(grant);
  return new CommandFailure(ExitCode.REFUSED, sentences.join("; "), error.code);
}

function causesOf(
  rights: readonly KvRight[],
  spans: readonly KeySpan[],
  may: number,
  verb: string,
): string[] {
  const allowance = new Allowance(rights);
  if (spans.every((span) => allowance.gapIn(span, may) === undefined)) return [];
  const denials = rights
    .filter((right) => right.denied && (right.may & may) !== 0 && overlaps(right, spans))
    .slice(0, DENIALS_SHOWN)
    .map(
      (denial) =>
        `a denial forbids ${formatData(Buffer.from(denial.who), false)} to ${verb} ${spanText(denial)}`,
    );
  // A grant of admin covers all keys only while no denial cancels it.
  const covering = allowance.mayAdminister ? may | KV_MAY_ADMINISTER : may;
  const grants = rights.filter((right) => !right.denied && (right.may & covering) !== 0);
  if (grants.length === 0) return [`you may not ${verb} any key`];
  return [
    ...denials,
    `${denials.length > 0 ? "apart from denials, " : ""}you may ${verb} ${spansText(grants)}`,
  ];
}

function overlaps(right: KvRight, spans: readonly KeySpan[]): boolean {
  return spans.some((span) => isBefore(right.start, span) && isBefore(span.start, right));
}
