import { brandErrors } from "../base/brand-errors.ts";
import { checkOptions, type OptionNames } from "../base/options.ts";
import type { Procedure } from "../oncrpc/procedure.ts";
import { type CompileOptions, Source } from "../rpcgen/index.ts";
import { resolveModules } from "../rpcgen/project/compile.ts";
import { EncodedSizes } from "../rpcgen/resolve/encoded-size.ts";
import { allTypes, type NamedType, type ProcedureModel, type Type } from "../rpcgen/resolve/model.ts";
import { type Codec, decodeXdr, encodeXdr, type XdrReader, type XdrWriter } from "../xdr/index.ts";
import { tuplePart } from "./containers.ts";
import { Mapping } from "./mapping.ts";
import { listed, within } from "./misfit.ts";
import type { Json, Part } from "./part.ts";
import { templateOf } from "./template.ts";

export interface SchemaOptions extends Pick<CompileOptions, "defines" | "includeDirectories" | "readFile"> {
  /** Whether to decode readable opaque data as `{"text": …}` instead of hex. Default: false. */
  readonly showText?: boolean | undefined;
}

const SCHEMA_NAMES: OptionNames<SchemaOptions> = {
  defines: "value",
  includeDirectories: "value",
  readFile: "value",
  showText: "flag",
};

/** Thrown when the name of a type or procedure is unknown or ambiguous. */
export class SchemaError extends Error {
  override readonly name: string = "SchemaError";
  readonly code = "UNKNOWN_NAME";
}

brandErrors({ SchemaError });

/** A codec for JSON values, usable with `decodeXdr`, `encodeXdr` and calls. It throws `JsonPathError`. */
export class JsonCodec implements Codec<Json> {
  /** The first component of the paths in error messages. */
  readonly name: string;
  private readonly types: readonly Type[];
  private readonly part: Part;

  /** @internal */
  constructor(name: string, types: readonly Type[], mapping: Mapping) {
    this.name = name;
    this.types = types;
    const parts = types.map((type) => mapping.partOf(type));
    this.part = parts.length === 1 ? parts[0]! : tuplePart(parts);
  }

  decode(reader: XdrReader): Json {
    const { position } = reader;
    try {
      return this.part.decode(reader);
    } catch (error) {
      throw within(error, this.name, position);
    }
  }

  encode(writer: XdrWriter, value: Json): void {
    try {
      this.part.encode(writer, value);
    } catch (error) {
      throw within(error, this.name);
    }
  }

  /** Converts a value of a generated type to JSON. */
  toJson<T>(codec: Codec<T>, value: T): Json {
    return decodeXdr(this, encodeXdr(codec, value));
  }

  fromJson<T>(codec: Codec<T>, json: Json): T {
    return decodeXdr(codec, encodeXdr(this, json));
  }

  /** Returns a placeholder value that shows the structure of the type. */
  template(): Json {
    const values = this.types.map((type) => templateOf(type) ?? null);
    return values.length === 1 ? values[0]! : values;
  }
}

export interface JsonProcedure extends Procedure<Json, Json> {
  readonly args: JsonCodec;
  readonly result: JsonCodec;
  readonly program: string;
  readonly version: string;
  /** The declaration in `.x` syntax, such as `fhstatus MOUNTPROC_MNT(dirpath)`. */
  readonly signature: string;
}

/** The types and procedures of `.x` files, read at run time. */
export class Schema {
  readonly procedures: readonly JsonProcedure[];
  private readonly types: readonly NamedType[];
  private readonly mapping: Mapping;

  /**
   * @param sources  one file, or several that may use each other's names
   * @throws RpcgenError
   */
  constructor(sources: string | Source | readonly Source[], options: SchemaOptions = {}) {
    checkOptions(options, SCHEMA_NAMES);
    const all = [sources].flat().map((source) => (typeof source === "string" ? new Source(source) : source));
    const models = resolveModules(all, options);
    this.types = [...new Set(models.flatMap(allTypes))];
    this.mapping = new Mapping(new EncodedSizes(this.types), options.showText === true);
    const programs = models.flatMap(({ definitions }) => definitions.filter((one) => one.kind === "program"));
    this.procedures = programs.flatMap(({ name: program, number: prog, versions }) =>
      versions.flatMap(({ name: version, number: vers, procedures }) =>
        procedures.map((procedure) => ({ program, prog, version, vers, ...this.described(procedure) })),
      ),
    );
  }

  get typeNames(): string[] {
    return [...new Set(this.types.map(({ name }) => name))];
  }

  /**
   * Returns the JSON codec of a type.
   * @throws SchemaError if the type does not exist
   */
  type(name: string): JsonCodec {
    const type = this.types.find((one) => one.name === name);
    if (type === undefined) throw unknown("type", name, this.typeNames);
    return new JsonCodec(name, [type], this.mapping);
  }

  /**
   * Returns a procedure whose arguments and result are JSON.
   * @param name  `PROCEDURE`, or `VERSION.PROCEDURE` if several versions define it
   * @throws SchemaError if the name is unknown or ambiguous
   */
  procedure(name: string): JsonProcedure {
    const fullName = (one: JsonProcedure): string => `${one.version}.${one.name}`;
    const found = this.procedures.filter((one) => one.name === name || fullName(one) === name);
    if (new Set(found.map(fullName)).size > 1)
      throw new SchemaError(`several versions have ${name}: use one of ${listed(found.map(fullName))}`);
    if (found.length === 0)
      throw unknown("procedure", name, [...new Set(this.procedures.map((one) => one.name))]);
    return found[0]!;
  }

  private described({
    name,
    number,
    args,
    result,
  }: ProcedureModel): Omit<JsonProcedure, "program" | "prog" | "version" | "vers"> {
    const types: readonly Type[] = args.length === 0 ? [{ kind: "void" }] : args;
    return {
      name,
      proc: number,
      args: new JsonCodec("args", types, this.mapping),
      result: new JsonCodec("result", [result], this.mapping),
      signature: `${typeName(result)} ${name}(${types.map(typeName).join(", ")})`,
    };
  }
}

function typeName(type: Type): string {
  if (type.kind === "typedef" && type.isGiven) return typeName(type.target);
  if (type.kind === "optional") return `${typeName(type.element)} *`;
  return "name" in type ? type.name : type.kind.replace(/^u/, "unsigned ");
}

function unknown(what: string, name: string, names: readonly string[]): SchemaError {
  const alike = names.filter((one) => one.toLowerCase().includes(name.toLowerCase()));
  return new SchemaError(
    `there is no ${what} ${name}; there are ${listed(alike.length > 0 ? alike : names) || "none"}`,
  );
}
