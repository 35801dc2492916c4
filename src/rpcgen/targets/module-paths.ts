import type { CompileOptions } from "../options.ts";
import { lastName } from "../preprocess/file-names.ts";

/** The name of the Python module that is generated from `NAME.x`. */
export function pythonModuleName(name: string): string {
  return name.replace(/\W/g, "_").replace(/^\d/, "x$&");
}

/** The path by which generated code imports the module of a `.x` file that is compiled together with it. */
export function siblingModulePath(file: string, options: CompileOptions): string {
  const name = lastName(file).replace(/\.x$/, "");
  const parent = options.package?.replace(/[./]$/, "");
  switch (options.target) {
    case "python":
      return parent === undefined ? pythonModuleName(name) : `${parent}.${pythonModuleName(name)}`;
    case "go":
      return parent === undefined ? name : `${parent}/${name}`;
    default:
      return `./${name}.${options.importExtension ?? "ts"}`;
  }
}
