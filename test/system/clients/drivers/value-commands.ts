/** The driver's commands for text and for typed records. */
import { json, type KvClient, type KvCodec, type KvSchema, text } from "../../../../src/kv/index.ts";

type Commands = Record<string, (...words: string[]) => Promise<unknown>>;

interface Guest {
  readonly visits: number;
  readonly name?: string | undefined;
  readonly tags?: readonly { readonly id: number }[] | undefined;
}

/** Fills in `visits`, omits empty fields and strips unknown fields. */
const GUEST: KvSchema<Guest> = {
  "~standard": {
    validate(stored) {
      const { visits = 0, name, tags = [] } = stored as Guest;
      if (!Array.isArray(tags)) return { issues: [{ message: "tags is not an array" }] };
      const ids = tags.map(({ id }) => ({ id }));
      return { value: { visits, name: name || undefined, tags: ids.length > 0 ? ids : undefined } };
    },
  },
};

function guestCodec(option: string | undefined): KvCodec<Guest> {
  const codec = json(GUEST, { dropUnknown: option === "drop-unknown" });
  if (option === "own-codec") return { toBytes: JSON.stringify, fromBytes: codec.fromBytes };
  if (option === "own-dropping-codec")
    return { toBytes: JSON.stringify, fromBytes: codec.fromBytes, droppedFields: () => [] };
  return codec;
}

export const valueCommands = (kv: () => KvClient): Commands => ({
  async "put-invalid-text"(key) {
    try {
      return await kv().namespace("", { codec: text() }).put(key, "\ud83d");
    } catch (error) {
      if (error instanceof TypeError) return "rejected";
      throw error;
    }
  },
  "get-text": async (key) => (await kv().namespace("", { codec: text() }).get(key))?.value,
  /** Counts a visit in a guest's record, and removes its name. Returns the fields if the update would drop any. */
  async visit(key, read, option) {
    const guests = kv().namespace("", { codec: guestCodec(option) });
    try {
      return await guests.update(async (tx) => {
        const pair = read === "range" ? (await tx.range({ prefix: key }))[0] : await tx.get(key);
        const { visits, tags = [] } = pair!.value;
        const changedTags =
          option === "append" ? [...tags, { id: 9 }] : tags.slice(option === "shift" ? 1 : 0);
        const next = { visits: visits + 1, tags: changedTags.length > 0 ? changedTags : undefined };
        if (option === "move") tx.put(`${key}-moved`, pair!.value);
        if (option === "move" || option === "consume" || option === "delete-put") tx.delete(key);
        if (option !== "move") tx.put(option === "consume" ? `${key}-total` : key, next);
      });
    } catch (error) {
      const fields = /drop the fields (.*);/.exec((error as Error).message)?.[1];
      if (fields === undefined) throw error;
      return `drops ${fields}`;
    }
  },
});
