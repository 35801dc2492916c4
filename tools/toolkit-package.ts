import { join } from "node:path";
import { editFile, finishManual } from "./package-manual.ts";
import { pack } from "./partial-package.ts";

const MODULES: readonly string[] = ["xdr", "oncrpc", "gssapi", "rpcgen", "json", "rpcbind", "nfs"];
const PROGRAMS: readonly string[] = ["rpcgen-ts", "rpcbind-ts", "rpcinfo-ts", "rpcjson-ts", "nfsd-ts"];
const COPIED: readonly string[] = [
  "LICENSE",
  "docs/toolkit",
  "docs/reference/libtirpc.md",
  "docs/reference/nfs.md",
  "docs/reference/rpc.md",
  "docs/reference/rpcgen.md",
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

const TUTORIAL = "docs/toolkit/tutorial.md";

function writeDocuments(directory: string): void {
  editFile(join(directory, "examples/README.md"), (text) =>
    text.replace(/## (Common jobs|With the store)\n[\s\S]*?(?=## )/g, ""),
  );
  editFile(join(directory, "docs/toolkit/nfs.md"), (text) => text.replace(/To read the store's .*\n\n/, ""));
  editFile(join(directory, TUTORIAL), (text) =>
    text
      .replace(/## The toolkit without the store\n[\s\S]*?(?=## )/, "")
      .replace("npm ci && npm pack`", "npm ci && npm run package -- toolkit`"),
  );
  finishManual(directory, TUTORIAL);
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
