/** Chooses the part of a procedure's name from which every target language makes its method name. */
import type { ProcedureModel, ProgramModel } from "../resolve/model.ts";

/**
 * Returns the name of each procedure of a program without its prefix. By default, the prefix is the one that a
 * version's procedures share, or that of the whole program if the version has only one procedure.
 *
 * @param prefixes  the option `methodPrefixes`
 */
export function methodStems(
  program: ProgramModel,
  prefixes: readonly string[] | undefined,
): Map<ProcedureModel, string> {
  const all = program.versions.flatMap((version) => version.procedures);
  if (prefixes !== undefined)
    return new Map(all.map((procedure) => [procedure, withoutLongest(prefixes, procedure.name)]));
  // Append a suffix to the program's name, so that program CALC and procedure CALC_ADD share the prefix `CALC_`.
  const ofProgram = commonPrefix([...all.map(({ name }) => name), `${program.name}_PROGRAM`]);
  const stems = new Map<ProcedureModel, string>();
  for (const { procedures } of program.versions) {
    const prefix = procedures.length > 1 ? commonPrefix(procedures.map(({ name }) => name)) : ofProgram;
    for (const procedure of procedures) stems.set(procedure, procedure.name.slice(prefix.length));
  }
  return stems;
}

/** Removes the longest prefix that leaves something of the name. `DB` has the same effect on `DB_GET` as `DB_`. */
function withoutLongest(prefixes: readonly string[], name: string): string {
  let stem = name;
  for (const prefix of prefixes) {
    if (prefix === "" || !name.startsWith(prefix)) continue;
    const rest = name.slice(prefix.length).replace(/^_/, "");
    if (rest !== "" && rest.length < stem.length) stem = rest;
  }
  return stem;
}

/** The longest common prefix that ends with an underscore and leaves something of each name. */
function commonPrefix(names: readonly string[]): string {
  const [first = ""] = names;
  let length = first.length;
  for (const name of names) {
    let same = 0;
    while (same < length && same < name.length - 1 && name[same] === first[same]) same += 1;
    length = same;
  }
  return first.slice(0, first.lastIndexOf("_", length - 1) + 1);
}
