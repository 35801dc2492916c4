/**
 * A step of the build, which removes the private members from the declarations of the client and of its codecs.
 * TypeScript treats two classes with private members as different types, so a `KvClient` of `sundial-kv` would not fit a
 * parameter whose type is the `KvClient` of `sundial-client`. Private constructors stay, because they do not affect that.
 */
import { globSync, readFileSync, writeFileSync } from "node:fs";

const PRIVATE_MEMBER = /^( +\/\*\*(?:(?!\*\/)[\s\S])*\*\/\n)? +private (?!constructor\b).*;\n/gm;

for (const file of globSync("dist/{kv/client,xdr}/**/*.d.ts"))
  writeFileSync(file, readFileSync(file, "utf8").replace(PRIVATE_MEMBER, ""));
