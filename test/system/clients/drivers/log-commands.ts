/** The driver's commands for logs, stamps and times. Times are milliseconds since 1970, and `?` means unknown. */
import type { KvChangeStamp, KvClient, KvLogOptions, KvNamespace } from "../../../../src/kv/index.ts";

export function stampText({ time, author, isExpiry }: KvChangeStamp): string {
  return `${time?.getTime() ?? "?"},${isExpiry ? "expiry" : (author ?? "?")}`;
}

/** Reads the words `values` and `locks`, and `NAME=VALUE` for since, until, user, limit, after and revision. */
function logOptions(words: readonly string[]): KvLogOptions {
  const options = words.map((word) => {
    const [name = "", text] = word.split("=");
    if (text === undefined) return [name === "locks" ? "withLocks" : name, true];
    return [name, name === "user" ? text : Number(text)];
  });
  return Object.fromEntries(options);
}

export function logCommands(
  client: () => KvClient,
  scope: () => KvClient | KvNamespace,
): Record<string, (...words: string[]) => Promise<unknown>> {
  return {
    /** Returns `REVISION,TIME,AUTHOR,KIND:KEY,…` for each revision. With values, a change ends with `:OLD>NEW`. */
    async log(prefix, ...words) {
      const texts = [];
      for await (const { entries } of scope().log({ prefix, ...logOptions(words) }))
        for (const entry of entries) {
          const changes = entry.changes.map(({ kind, key, value, previous }) =>
            words.includes("values")
              ? `${kind}:${key}:${previous?.value ?? "-"}>${value ?? ""}`
              : `${kind}:${key}`,
          );
          texts.push([entry.revision, stampText(entry), ...changes].join(","));
        }
      return texts.join(" ");
    },
    async "log-cut-off"(prefix) {
      let isCutOff = false;
      for await (const page of scope().log({ prefix })) isCutOff = page.isCutOff;
      return isCutOff;
    },
    /** Each word is `KEY` or `KEY@REVISION`. */
    async stamps(...words) {
      const keys = words.map((word) => {
        const [key = "", revision] = word.split("@");
        return revision === undefined ? key : { key, modRevision: Number(revision) };
      });
      return (await scope().stamps(keys)).map(stampText).join(" ");
    },
    "revision-at": (timeMs) => client().revisionAt(Number(timeMs)),
  };
}
