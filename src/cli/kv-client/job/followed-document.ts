/** Follows a document for the commands that pass it to a job. */
import { ArgumentError } from "../../../kv/client/arguments/argument-error.ts";
import { DocumentFollower } from "../../../kv/client/recipes/document-follower.ts";
import { layersOfState } from "../../../kv/client/recipes/document-state.ts";
import { type DocumentMap, mergeInto } from "../../../kv/document/document.ts";
import { DocumentError } from "../../../kv/document/document-error.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData, quoteData } from "../data-text.ts";

export interface FollowOptions<Value> {
  readonly prefixes: readonly Buffer[];
  readonly fallbackFile: string | undefined;
  /** The quiet period that ends a burst of changes. */
  readonly debounceMs: number | undefined;
  /** Whether an invalid first state is only reported. */
  readonly waitsForValid: boolean;
  /** @throws DocumentError or CommandFailure if the job cannot take the document */
  convert(document: DocumentMap): Value;
  /** Returns the note for a revision that the job does not get. */
  describeInvalid(revision: number): string;
}

export type FollowedDocument<Value> = DocumentFollower<Value, CommandFailure>;

/** Even without `--debounce`, the transactions of one import lead to few runs of the job. */
const DEFAULT_DEBOUNCE_MS = 20;

/** @throws CommandFailure USAGE if the prefix would also reach a sibling, as `shop` reaches `shop-dev/` */
export function parseDocumentPrefix(text: string, isHex: boolean): Buffer {
  const prefix = Buffer.from(parseData(text, isHex));
  if (!/[\p{L}\p{N}]$/u.test(prefix.toString())) return prefix;
  const example = quoteData(Buffer.concat([prefix, Buffer.from("/")]), isHex);
  throw new CommandFailure(
    ExitCode.USAGE,
    `the prefix of a document must end with a separator, as in ${example}`,
  );
}

/** Resolves with undefined if the user interrupts the first load. The caller closes the follower. */
export async function followDocument<Value>(
  { connect, note, io }: CommandContext,
  { prefixes, fallbackFile, debounceMs, waitsForValid, convert, describeInvalid }: FollowOptions<Value>,
): Promise<FollowedDocument<Value> | undefined> {
  if (fallbackFile === "") throw new CommandFailure(ExitCode.USAGE, "--fallback-file is empty; give a path");
  const loading = new AbortController();
  const opening = DocumentFollower.open<Value, CommandFailure>(
    connect(),
    {
      prefixes,
      fallbackFile,
      waitsForValid,
      quietMs: debounceMs ?? DEFAULT_DEBOUNCE_MS,
      async read(state) {
        try {
          return { value: convert(layersOfState(prefixes, state).reduce(mergeInto)) };
        } catch (error) {
          if (error instanceof CommandFailure) return { error, summary: error.message };
          if (!(error instanceof DocumentError)) throw error;
          return {
            error: new CommandFailure(ExitCode.REFUSED, error.message, error.code),
            summary: error.message,
          };
        }
      },
      onInvalid: ({ summary }, revision) => void note(`${describeInvalid(revision)}: ${summary}`),
      // The loop over the versions throws that error.
      onEnd: () => {},
      warn: (message) => void note(message),
    },
    { signal: loading.signal },
  );
  try {
    return await io.orInterrupted(opening);
  } catch (error) {
    throw error instanceof ArgumentError ? new CommandFailure(ExitCode.USAGE, error.message) : error;
  } finally {
    loading.abort();
  }
}
