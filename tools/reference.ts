/** `npm run reference`: docs/reference/api.md, from the declarations in `dist/` and their comments. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** Each with the classes that it hands out. Their options are found from the methods. */
const CHAPTERS = [
  {
    from: "sundial-kv",
    folder: "kv/client",
    manual: "../guides/client.md",
    classes: [
      "KvClient",
      "KvCache",
      "KvRegistration",
      "KvUpdate",
      "KvNamespace",
      "KvTransaction",
      "KvKeyCondition",
      "KvRangeCondition",
      "KvLock",
      "KvLeases",
      "KvLease",
      "KvCluster",
      "KvAccess",
    ],
  },
  {
    from: "sundial-kv/oncrpc",
    folder: "oncrpc",
    manual: "../toolkit/calling-and-serving.md#calling",
    classes: ["RpcClient"],
  },
  {
    from: "sundial-kv/oncrpc",
    folder: "oncrpc",
    manual: "../toolkit/calling-and-serving.md#serving",
    classes: ["RpcServer"],
  },
];

const DECLARATION = /^export (?:declare class|interface) (\w+)([^{]*?)\{\n(.*?)^\}/gms;
const ALIAS = /^export type (\w+) = ((?:Pick|Omit)<.*);$/gm;
/** A comment, if there is one, and a member up to the semicolon that stands at its own depth. */
const MEMBER =
  /^(?: {4}\/\*\*((?:(?!\*\/).)*)\*\/\n)? {4}([\w[](?:[^\n]*\n {5}|[^\n]*\n {4}(?=[}\])]))*[^\n]*);$/gms;
const OPTIONS = /\b\w*(?:Options|Limits|ListenAddress|HostPort|TlsIdentity|Binding|AccessChange)\b/g;

interface Declared {
  /** The type whose members it has too. */
  readonly base: string | undefined;
  readonly body: string;
}

function declarationsUnder(directory: string): Map<string, Declared> {
  const found = new Map<string, Declared>();
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()) {
    if (!name.endsWith(".d.ts")) continue;
    const text = readFileSync(join(directory, name), "utf8");
    for (const [, type, base] of text.matchAll(ALIAS)) found.set(type!, { base, body: "" });
    for (const [, type, heritage, body] of text.matchAll(DECLARATION))
      found.set(type!, { base: /^ extends (.*) $/s.exec(heritage!)?.[1], body: body! });
  }
  return found;
}

function sentenceOf(comment: string): string {
  return comment
    .replace(/^ *\* ?/gm, "")
    .replace(/```.*?```/gs, "")
    .replace(/\{@link ([^}]+)\}/g, "`$1`")
    .replace(/(@\w+[^@]*?)\.?\s*(?=@|$)/g, "$1. ")
    .replace(/@param (\w+) +/g, "`$1`: ")
    .replaceAll("@returns", "Returns")
    .replaceAll("@throws", "Throws");
}

function rowsOf({ body }: Declared): string[] {
  const cell = (text: string): string => text.replace(/\s+/g, " ").trim().replaceAll("|", "\\|");
  return [...body.matchAll(MEMBER)]
    .filter(([, , member]) => !member!.startsWith("private"))
    .map(([, comment = "", member]) => {
      const shown = member!
        .replace(/\/\*\*.*?\*\//gs, "")
        .replace(/readonly |(?:, )?\.\.\.mistaken: never\[\]|^get |(?<=^get \w+)\(\)/g, "")
        .replace(/: KvTransaction<.*|(?<=^commit.*): Promise.*/s, "");
      return `| \`${cell(shown)}\` | ${cell(sentenceOf(comment))} |`;
    });
}

export function reference(root: string): string {
  const lines = [
    "# API reference",
    "",
    "Every method and option of `KvClient`, `RpcClient` and `RpcServer`. `npm run reference` generates this page from their declarations.",
  ];
  const shown = new Set<string>();
  for (const { from, folder, manual, classes } of CHAPTERS) {
    const declared = new Map(
      ["xdr", folder].flatMap((one) => [...declarationsUnder(join(root, "dist", one))]),
    );
    const names = new Set(classes);
    for (const name of names) {
      const one = declared.get(name);
      if (one === undefined || shown.has(name)) continue;
      shown.add(name);
      const rows = rowsOf(one).filter((row) => name === classes[0] || !row.startsWith("| `constructor"));
      const isFirst = name === classes[0];
      lines.push("", `${isFirst ? "##" : "###"} ${name}`);
      if (isFirst) lines.push("", `From \`${from}\`; the [manual](${manual}) has examples.`);
      else if (one.base)
        lines.push("", `${rows.length > 0 ? "Also has the members" : "Has the members"} of \`${one.base}\`.`);
      if (rows.length > 0) lines.push("", "| member | meaning |", "|---|---|", ...rows);
      for (const option of `${one.base} ${rows.map((row) => row.split("` |")[0])}`.match(OPTIONS) ?? [])
        names.add(option);
    }
  }
  return `${lines.join("\n")}\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const root = join(dirname(fileURLToPath(import.meta.url)), "..");
  writeFileSync(join(root, "docs", "reference/api.md"), reference(root));
}
