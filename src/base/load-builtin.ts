import nodeModule from "node:module";

interface Builtins {
  "node:cluster": typeof import("node:cluster");
  "node:os": typeof import("node:os");
  "node:util": typeof import("node:util");
}

/**
 * Loads a module of Node.js on first use, to keep it out of the start-up time of every command. It does not depend on
 * the location of this file, which is unknown in an application's bundle.
 */
export function loadBuiltin<Name extends keyof Builtins>(name: Name): Builtins[Name] {
  const { createRequire } = nodeModule;
  return createRequire(process.execPath)(name);
}
