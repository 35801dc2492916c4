/** The driver's commands for live settings, which `../scenarios/settings.ts` describes. */
import type { z as Zod } from "zod";
import type { KvCallOptions, KvClient, KvConfig } from "../../../../src/kv/index.ts";

type Commands = Record<string, (...words: string[]) => Promise<unknown>>;
type Settings = Zod.infer<ReturnType<typeof schemaOf>>;

let settings: KvConfig<Settings>;
let loop: AsyncGenerator<Settings, void> | undefined;
let followed: string[] = [];
let errors = 0;

function schemaOf(z: typeof Zod) {
  return z.object({
    db: z.object({ host: z.string(), port: z.int(), password: z.string().default("") }),
    debug: z.boolean().default(false),
    id: z.coerce.bigint().default(0n),
    ratio: z.number().default(0),
    tags: z.array(z.string()).default([]),
  });
}

const addressOf = ({ db }: Settings): string => `${db.host}:${db.port}`;

function prefixesOf(word: string): string | string[] {
  if (word === "-") return "";
  return word.includes(",") ? word.split(",") : word;
}

function onError({ message }: Error): void {
  errors += 1;
  console.error(message);
}

export const settingsCommands = (
  kv: () => KvClient,
  limits: () => KvCallOptions,
  jobOptions: { readonly waitForCluster: boolean },
): Commands => ({
  async settings(prefix, file = "-", maxBytes) {
    const options = {
      ...limits(),
      onError,
      waitForCluster: jobOptions.waitForCluster,
      fallbackFile: file === "-" ? undefined : file,
      maxBytes: Number(maxBytes) || undefined,
    };
    // Zod is loaded here, so that the other scenarios do not pay for it.
    const { z } = await import("zod");
    try {
      settings = await kv().config(prefixesOf(prefix), schemaOf(z), options);
    } catch (error) {
      if (error instanceof RangeError) return "error INVALID";
      throw error;
    }
    loop = undefined;
    return undefined;
  },
  "settings-value": async () => addressOf(settings.value),
  async setting(name) {
    const { db, debug, id, ratio, tags } = settings.value;
    return { password: db.password, debug, id, ratio: ratio.toFixed(1), tags: tags.join() }[name];
  },
  "settings-current": async () => settings.isCurrent,
  async "settings-next"() {
    loop ??= settings[Symbol.asyncIterator]();
    const { value } = await loop.next();
    return value && addressOf(value);
  },
  async "settings-follow"() {
    followed = [];
    for await (const value of settings.values({ signal: limits().signal })) followed.push(addressOf(value));
  },
  "settings-followed": async () => followed.join(" "),
  "settings-invalid": async () => errors,
  "settings-close": () => settings.close(),
});
