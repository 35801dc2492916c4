import type { Span } from "../source.ts";
import type {
  ArgumentDeclaration,
  Declaration,
  Definition,
  EnumType,
  Identifier,
  NamedDeclaration,
  ProgramDefinition,
  StructType,
  TypeDefinition,
  TypeReference,
  UnionType,
} from "../syntax/ast.ts";
import type { AdoptedSpecification } from "./c-definitions.ts";
import { NameSpace } from "./distinct-names.ts";

type InlineType = EnumType | StructType | UnionType;

/**
 * Replaces each inline type with a reference to a new named type. For example, `struct { int x; } pos;` in `struct
 * shape` becomes `struct shape_pos`, which is defined just before `shape`.
 * @param taken  the names that other files declare
 */
export function hoist(
  specification: AdoptedSpecification,
  taken: Iterable<string> = [],
): AdoptedSpecification {
  return new Hoister(specification, taken).run();
}

class Hoister {
  private readonly specification: AdoptedSpecification;
  private readonly taken: NameSpace;
  private readonly definitions: Definition[] = [];

  constructor(specification: AdoptedSpecification, taken: Iterable<string>) {
    this.specification = specification;
    this.taken = new NameSpace([...taken, ...specification.definitions.flatMap(declaredNames)]);
  }

  run(): AdoptedSpecification {
    for (const definition of this.specification.definitions)
      this.definitions.push(this.definition(definition));
    return { ...this.specification, definitions: this.definitions };
  }

  private definition(definition: Definition): Definition {
    switch (definition.kind) {
      case "const":
        return definition;
      case "type":
        return this.typeDefinition(definition);
      case "program":
        return this.program(definition);
      case "typedef": {
        const { declaration, name, doc } = definition;
        // Treat `typedef struct {…} foo;` as `struct foo {…};`, and likewise for enums and unions.
        if (declaration.kind === "plain" && isInline(declaration.type)) {
          return this.typeDefinition({ kind: "type", name, type: declaration.type, doc });
        }
        return { ...definition, declaration: this.declaration(declaration, `${name.text}_item`) };
      }
    }
  }

  private typeDefinition(definition: TypeDefinition): TypeDefinition {
    const { name, type } = definition;
    const inner = (declaration: Declaration): Declaration =>
      declaration.kind === "void"
        ? declaration
        : this.declaration(declaration, `${name.text}_${declaration.name.text}`);
    if (type.kind === "enum") return definition;
    if (type.kind === "struct") return { ...definition, type: { ...type, fields: type.fields.map(inner) } };
    const discriminant = this.declaration(type.discriminant, `${name.text}_${type.discriminant.name.text}`);
    const cases = type.cases.map((arm) => ({ ...arm, declaration: inner(arm.declaration) }));
    const otherwise = type.otherwise && { ...type.otherwise, declaration: inner(type.otherwise.declaration) };
    return { ...definition, type: { ...type, discriminant, cases, otherwise } };
  }

  private program(program: ProgramDefinition): ProgramDefinition {
    const versions = program.versions.map((version) => ({
      ...version,
      procedures: version.procedures.map((procedure) => ({
        ...procedure,
        args: procedure.args.map((arg) =>
          this.argument(arg, `${procedure.name.text}_${arg.name?.text ?? "arg"}`),
        ),
        result: procedure.result && this.argument(procedure.result, `${procedure.name.text}_result`),
      })),
    }));
    return { ...program, versions };
  }

  /** Creates a named type for an argument or result that needs it. `F(string)` gets `typedef string F_arg<>`. */
  private argument(argument: ArgumentDeclaration, name: string): ArgumentDeclaration {
    const type = this.type(argument.type, argument.kind === "plain" ? name : `${name}_item`);
    const { kind, bound, span } = argument;
    if (kind === "plain") return { ...argument, type };
    const identifier = this.given(name, span);
    const declaration: NamedDeclaration = { kind, type, bound, span, name: identifier, doc: [] };
    this.definitions.push({ kind: "typedef", name: identifier, isGiven: true, declaration, doc: [] });
    return { ...argument, kind: "plain", bound: undefined, type: referenceTo(identifier) };
  }

  private declaration(declaration: NamedDeclaration, name: string): NamedDeclaration {
    return { ...declaration, type: this.type(declaration.type, name) };
  }

  private type<T extends NamedDeclaration["type"]>(
    type: T,
    name: string,
  ): Exclude<T, InlineType> | TypeReference {
    if (!isInline(type)) return type as Exclude<T, InlineType>;
    const identifier = this.given(name, type.span);
    this.definitions.push(
      this.typeDefinition({ kind: "type", name: identifier, type, isInline: true, doc: type.doc }),
    );
    return referenceTo(identifier);
  }

  /** Returns a unique identifier based on `name`. */
  private given(name: string, span: Span): Identifier {
    return { text: this.taken.claim(name), span, namespace: "" };
  }
}

function referenceTo(name: Identifier): TypeReference {
  return { kind: "reference", name: { ...name, qualifiers: [] }, tag: undefined, span: name.span };
}

/** All names that a definition declares: its own, and those of the members of the enums in it. */
export function declaredNames(definition: Definition): string[] {
  return [definition.name.text, ...typesIn(definition).flatMap(memberNames)];
}

function typesIn(definition: Definition): (NamedDeclaration["type"] | undefined)[] {
  switch (definition.kind) {
    case "const":
      return [];
    case "type":
      return [definition.type];
    case "typedef":
      return [definition.declaration.type];
    case "program": {
      const procedures = definition.versions.flatMap((version) => version.procedures);
      return procedures.flatMap(({ result, args }) => [result?.type, ...args.map((arg) => arg.type)]);
    }
  }
}

function memberNames(type: NamedDeclaration["type"] | undefined): string[] {
  if (type === undefined || !isInline(type)) return [];
  if (type.kind === "enum") return type.members.map((member) => member.name.text);
  return declarationsIn(type).flatMap((declaration) =>
    declaration.kind === "void" ? [] : memberNames(declaration.type),
  );
}

function declarationsIn(type: StructType | UnionType): readonly Declaration[] {
  if (type.kind === "struct") return type.fields;
  const arms = type.otherwise === undefined ? type.cases : [...type.cases, type.otherwise];
  return [type.discriminant, ...arms.map((arm) => arm.declaration)];
}

function isInline(type: NamedDeclaration["type"]): type is InlineType {
  return type.kind === "enum" || type.kind === "struct" || type.kind === "union";
}
