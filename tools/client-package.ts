/** `npm run package -- client` makes `sundial-client-VERSION.tgz`: the store's client without the server or native code. */
import { join } from "node:path";
import { editFile, finishManual } from "./package-manual.ts";
import { type PartialPackage, pack } from "./partial-package.ts";

const GUIDE = "docs/guides/client.md";

const CLIENT: PartialPackage = {
  name: "sundial-client",
  description: "The TypeScript client of Sundial, a replicated key-value store",
  keywords: ["key-value", "raft", "locks", "leader-election", "service-discovery"],
  // Programs need the other two modules for XDR values and for their own transports.
  modules: ["kv", "xdr", "oncrpc"],
  programs: [],
  copied: ["LICENSE", GUIDE, "docs/reference/typescript.md", "docs/reference/common-jobs.md"],
  writeDocuments(directory) {
    editFile(join(directory, GUIDE), (text) =>
      text
        .replace("Run `npm pack`", "Run `npm run package -- client`")
        .replace(/If your program only needs the client[\s\S]*?\n\n/, ""),
    );
    finishManual(directory, GUIDE);
  },
};

/** Makes the package in the directory `destination`, and returns the path of its `.tgz` file. */
export function packClient(destination: string): string {
  return pack(CLIENT, destination);
}
