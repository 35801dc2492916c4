import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { pack } from "./partial-package.ts";

const MODULES: readonly string[] = ["xdr", "oncrpc", "gssapi", "rpcgen", "json", "rpcbind", "nfs"];
const PROGRAMS: readonly string[] = ["rpcgen-ts", "rpcbind-ts", "rpcinfo-ts", "rpcjson-ts", "nfsd-ts"];
const COPIED: readonly string[] = [
  "LICENSE",
  "docs/toolkit/nfs.md",
  "docs/toolkit/porting.md",
  "docs/toolkit/toolkit.md",
  "docs/reference/wire.md",
  "examples/README.md",
  "examples/calculator",
  "examples/list-programs.ts",
  "examples/mount",
  "examples/porting",
  "examples/tracing.ts",
  "examples/nfs-memory.ts",
  "idl/mount.x",
  "idl/nfs.x",
  "idl/rpc.x",
  "idl/rpcbind.x",
];

/** Changes what a copied text says. */
function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

function writeDocuments(directory: string): void {
  edit(join(directory, "examples/README.md"), (text) =>
    text.replace(/## With the store\n[\s\S]*?(?=## )/, ""),
  );
  edit(join(directory, "docs/toolkit/nfs.md"), (text) => text.replace(/## Mounting the store\n[\s\S]*/, ""));
  edit(join(directory, "docs/toolkit/porting.md"), (text) =>
    text.replaceAll("](toolkit.md", "](../../README.md"),
  );
  const manual = readFileSync(join(directory, "docs/toolkit/toolkit.md"), "utf8");
  const readme = manual
    .replace(/## The toolkit without the store\n[\s\S]*?(?=## )/, "")
    .replace("npm ci && npm pack`", "npm ci && npm run pack:toolkit`")
    .replace(/\]\((nfs|porting)\.md\)/g, "](docs/toolkit/$1.md)")
    .replaceAll("](../../", "](")
    .replaceAll("](../", "](docs/");
  writeFileSync(join(directory, "README.md"), readme);
  rmSync(join(directory, "docs/toolkit/toolkit.md"));
}

/** Makes the package in the directory `destination`, and returns the path of its `.tgz` file. */
export function packToolkit(destination: string): string {
  const toolkit = {
    name: "sundial-rpc",
    description:
      "ONC RPC for TypeScript: a compiler for .x files, clients and servers, rpcbind, and the XDR codec",
    keywords: ["sunrpc", "oncrpc", "xdr", "rpcgen", "rpcbind", "nfs", "rfc5531", "rfc4506"],
    modules: MODULES,
    programs: PROGRAMS,
    copied: COPIED,
    writeDocuments,
  };
  return pack(toolkit, destination);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(packToolkit(process.cwd()));
