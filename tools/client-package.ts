/** `npm run pack:client` makes `sundial-client-VERSION.tgz`: the store's client without the server or native code. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type PartialPackage, pack } from "./partial-package.ts";

/** A link to a page of the full manual, which this package does not contain. */
const LINK_TO_OTHER_PAGE = /\[([^\]]+)\]\((?!#|https:)[\w./#-]+\)/g;

const CLIENT: PartialPackage = {
  name: "sundial-client",
  description: "The TypeScript client of Sundial, a replicated key-value store",
  keywords: ["key-value", "raft", "locks", "leader-election", "service-discovery"],
  // Programs need the other two modules for XDR values and for their own transports.
  modules: ["kv", "xdr", "oncrpc"],
  programs: [],
  copied: ["LICENSE", "docs/guides/client.md"],
  writeDocuments(directory) {
    const guide = readFileSync(join(directory, "docs/guides/client.md"), "utf8");
    const readme = guide
      .replace("Run `npm pack`", "Run `npm run pack:client`")
      .replace(/If your program only needs the client[\s\S]*?\n\n/, "")
      .replace(LINK_TO_OTHER_PAGE, "$1");
    writeFileSync(join(directory, "README.md"), readme);
    rmSync(join(directory, "docs"), { recursive: true });
  },
};

/** Makes the package in the directory `destination`, and returns the path of its `.tgz` file. */
export function packClient(destination: string): string {
  return pack(CLIENT, destination);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(packClient(process.cwd()));
