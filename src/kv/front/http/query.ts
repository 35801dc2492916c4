import { invalid } from "./problem.ts";

/** Decodes part of a URL to raw bytes. `URLSearchParams` would interpret them as UTF-8. */
export function percentDecoded(text: string): Buffer {
  if (!text.includes("%")) return Buffer.from(text, "latin1");
  if (/%(?![0-9a-f]{2})/i.test(text))
    throw invalid("a % in a URL must be followed by two hex digits; write a literal % as %25");
  const decoded = text.replace(/%(..)/g, (_all, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return Buffer.from(decoded, "latin1");
}

export function percentEncoded(bytes: Buffer): string {
  return bytes
    .toString("latin1")
    .replace(/[^\w~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0").toUpperCase()}`);
}

/** The parameters of a query string. Methods throw a `Problem` for an invalid value. */
export class Query {
  private readonly values = new Map<string, Buffer>();

  /** @param known the accepted parameter names; others are rejected, so that a misspelled condition is not ignored */
  constructor(text: string, known: readonly string[]) {
    if (text === "") return;
    for (const part of text.split("&")) {
      if (part === "") continue;
      const [name = "", value = ""] = part.split(/=(.*)/s);
      if (!known.includes(name))
        throw invalid(
          `unknown parameter "${name}"; this request accepts ${known.length === 0 ? "no parameters" : known.join(", ")}`,
        );
      if (this.values.has(name)) throw invalid(`${name} is given twice`);
      this.values.set(name, percentDecoded(value.replaceAll("+", " ")));
    }
  }

  bytes(name: string): Buffer | undefined {
    return this.values.get(name);
  }

  text(name: string): string | undefined {
    return this.values.get(name)?.toString();
  }

  /** Reads a boolean parameter. A name without a value means true. */
  flag(name: string, byDefault: boolean = false): boolean {
    const text = this.text(name);
    if (text === undefined) return byDefault;
    if (["", "true", "1", "false", "0"].includes(text)) return text !== "false" && text !== "0";
    throw invalid(`${name} must be true or false; got "${text}"`);
  }

  integer(name: string, least: number, most: number = Number.MAX_SAFE_INTEGER): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw invalid(`${name} must be an integer from ${least} to ${most}; got "${text}"`);
  }
}
