import type {
  ArgumentDeclaration,
  BuiltinName,
  BuiltinType,
  Declaration,
  NamedDeclaration,
  TypeReference,
} from "../syntax/ast.ts";
import type { Constants } from "./constants.ts";
import type { FieldModel, ScalarType, Type } from "./model.ts";
import { describe, type Scope } from "./scope.ts";

const BUILTIN_KINDS: Readonly<Record<BuiltinName, ScalarType["kind"]>> = {
  int: "int",
  "unsigned int": "uint",
  hyper: "hyper",
  "unsigned hyper": "uhyper",
  float: "float",
  double: "double",
  quadruple: "quadruple",
  bool: "bool",
};

export function scalar({ name, range }: Pick<BuiltinType, "name" | "range">): ScalarType {
  const kind = BUILTIN_KINDS[name];
  return range === undefined ? { kind } : { kind, range };
}

/**
 * Turns types as they are written into types of the model. Only for trees without inline types: see `hoist`.
 */
export class TypeResolver {
  readonly scope: Scope;
  readonly constants: Constants;

  constructor(scope: Scope, constants: Constants) {
    this.scope = scope;
    this.constants = constants;
  }

  type(node: NamedDeclaration["type"]): Type {
    switch (node.kind) {
      case "builtin":
        return (node.cName && this.scope.scalarOfC(node.cName)) ?? scalar(node);
      case "reference":
        return this.reference(node);
      default:
        throw new Error(`${node.kind} is never a type of its own here`);
    }
  }

  field(node: NamedDeclaration): FieldModel {
    return { name: node.name.text, type: this.declared(node), doc: node.doc, span: node.name.span };
  }

  /** Resolves a field's declaration, or returns undefined for `void`. */
  optionalField(node: Declaration): FieldModel | undefined {
    return node.kind === "void" ? undefined : this.field(node);
  }

  private reference(node: TypeReference): Type {
    const { name, tag } = node;
    const declared = this.scope.find(name, "type");
    if (declared === undefined) return { kind: "void" };
    switch (declared.kind) {
      case "const":
      case "member":
      case "known":
      case "number":
      case "program": {
        const message = `"${name.text}" is ${describe(declared)}, not a type`;
        this.scope.report.mistake(message, name.span, this.scope.placeOf(name));
        return { kind: "void" };
      }
      case "scalar":
        return declared.type;
      case "typedef":
      case "external":
        return declared;
      default:
        // Check that the keyword in `struct foo` matches the type. `struct` may also name a union, as in rpcgen's C
        // output.
        if (tag !== undefined && declared.kind !== tag && !(tag === "struct" && declared.kind === "union")) {
          const article = tag === "enum" ? "an" : "a";
          const message = `"${name.text}" is ${describe(declared)}, not ${article} ${tag}`;
          this.scope.report.mistake(message, node.span, this.scope.placeOf(name));
        }
        return declared;
    }
  }

  declared(node: NamedDeclaration | ArgumentDeclaration): Type {
    const bound = node.bound && this.constants.bound(node.bound);
    const isFixed = node.kind === "fixed array";
    if (node.type.kind === "opaque") return { kind: isFixed ? "fixed opaque" : "variable opaque", bound };
    if (node.type.kind === "string") return { kind: "string", bound };
    const type = this.type(node.type);
    switch (node.kind) {
      case "plain":
        return type;
      case "optional":
        return { kind: "optional", element: type };
      default:
        return { kind: node.kind, element: type, bound };
    }
  }
}
