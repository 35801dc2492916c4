import type { Span } from "../source.ts";
import type { ProcedureDefinition, ProgramDefinition, Value, VersionDefinition } from "../syntax/ast.ts";
import { NO_NUMBER, type NumberModel } from "./constants.ts";
import type { ProcedureModel, ProgramModel, VersionModel } from "./model.ts";
import { reportDuplicates } from "./scope.ts";
import type { TypeResolver } from "./type-resolver.ts";

/** Checks that a program's version numbers, or a version's procedure numbers, are unique (RFC 5531 §12.3). */
class Numbers {
  private readonly what: string;
  private readonly types: TypeResolver;
  private readonly first = new Map<number, Span>();

  constructor(what: string, types: TypeResolver) {
    this.what = what;
    this.types = types;
  }

  add(node: Value, where: string): NumberModel {
    const { what, types } = this;
    const number = types.constants.number(node, `a ${what}`);
    // Skip the duplicate check for an invalid number, which has already been reported.
    if (number === NO_NUMBER) return number;
    const before = this.first.get(number.value);
    if (before === undefined) this.first.set(number.value, node.span);
    else {
      const message = `there already is a ${what} ${node.text} in ${where}`;
      types.scope.reportDuplicate(message, node.span, before, "first used here");
    }
    return number;
  }
}

/**
 * Resolves programs with their versions and procedures, whose names and numbers are unique (RFC 5531 §12.3).
 */
export class ProgramResolver {
  private readonly types: TypeResolver;
  /** The version numbers in use, by program number. Several `program` definitions may share a program number. */
  private readonly versions = new Map<number, { readonly name: string; readonly numbers: Numbers }>();

  constructor(types: TypeResolver) {
    this.types = types;
  }

  program({ name, number, versions, doc }: ProgramDefinition): ProgramModel {
    const { types } = this;
    const where = `program ${name.text}`;
    reportDuplicates(
      types.scope,
      versions.map((version) => version.name),
      where,
    );
    const own = types.constants.number(number, "a program");
    const first = this.versions.get(own.value) ?? { name: name.text, numbers: new Numbers("version", types) };
    this.versions.set(own.value, first);
    const whereFirst = first.name === name.text ? where : `program ${first.name}, which has the same number`;
    return {
      kind: "program",
      name: name.text,
      number: own.value,
      numberText: own.text,
      versions: versions.map((version) => this.version(version, first.numbers, whereFirst)),
      doc,
      span: name.span,
    };
  }

  private version(node: VersionDefinition, numbers: Numbers, program: string): VersionModel {
    const { types } = this;
    const { name, number, procedures, doc } = node;
    const where = `version ${name.text}`;
    reportDuplicates(
      types.scope,
      procedures.map((procedure) => procedure.name),
      where,
    );
    const own = numbers.add(number, program);
    const inside = new Numbers("procedure", types);
    return {
      name: name.text,
      number: own.value,
      numberText: own.text,
      procedures: procedures.map((procedure) => resolveProcedure(procedure, inside, where, types)),
      doc,
      span: name.span,
    };
  }
}

function resolveProcedure(
  node: ProcedureDefinition,
  numbers: Numbers,
  version: string,
  types: TypeResolver,
): ProcedureModel {
  const { name, number, args, result, doc } = node;
  const argNames = args.flatMap((arg) => arg.name ?? []);
  reportDuplicates(types.scope, argNames, `the arguments of ${name.text}`);
  const own = numbers.add(number, version);
  return {
    name: name.text,
    number: own.value,
    numberText: own.text,
    args: args.map((arg) => types.declared(arg)),
    argNames: args.map((arg) => arg.name?.text),
    result: result === undefined ? { kind: "void" } : types.declared(result),
    doc,
    span: name.span,
  };
}
