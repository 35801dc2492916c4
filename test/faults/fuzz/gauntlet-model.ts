/** The program that is fuzzed, as its `.x` file says it: the generated code is what is under test, and not asked. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Model, namedTypes, type ProgramModel, type Type } from "../../../src/rpcgen/resolve/model.ts";
import { Recursion } from "../../../src/rpcgen/resolve/recursion.ts";
import { modelOf, ROOT } from "../../rpcgen/support.ts";

export interface GauntletProcedure {
  readonly name: string;
  readonly vers: number;
  readonly proc: number;
  readonly args: Type;
}

const VOID: Type = { kind: "void" };

function read(path: string): Model {
  return modelOf(readFileSync(join(ROOT, path), "utf8"));
}

function programOf(model: Model): ProgramModel {
  const program = model.definitions.find((definition) => definition.kind === "program");
  if (program === undefined) throw new Error("gauntlet.x has no program");
  return program;
}

const gauntlet = read("test/support/gauntlet/gauntlet.x");
const program = programOf(gauntlet);

export const PROG: number = program.number;

export const VERSIONS: readonly number[] = program.versions.map((version) => version.number);

/** All procedures of all versions; procedure 0 is one of each (RFC 5531 §12.1). */
export const PROCEDURES: readonly GauntletProcedure[] = program.versions.flatMap((version) => {
  const vers = version.number;
  const declared = version.procedures.map(({ name, number, args }) => ({
    name,
    vers,
    proc: number,
    args: args[0] ?? VOID,
  }));
  const hasNull = declared.some(({ proc }) => proc === 0);
  return hasNull ? declared : [{ name: `${version.name}_NULL`, vers, proc: 0, args: VOID }, ...declared];
});

export function procedureNamed(name: string): GauntletProcedure {
  const found = PROCEDURES.find((procedure) => procedure.name === name);
  if (found === undefined) throw new Error(`gauntlet.x has no procedure ${name}`);
  return found;
}

/** Which types nest. */
export const RECURSION: Recursion = new Recursion(gauntlet);

/** The body of an AUTH_SYS credential (RFC 5531 appendix A). */
export const AUTH_SYS_PARMS: Type = typeNamed(read("idl/rpc.x"), "authsys_parms");

function typeNamed(model: Model, name: string): Type {
  const found = namedTypes(model).find((type) => type.name === name);
  if (found === undefined) throw new Error(`no type ${name}`);
  return found;
}
