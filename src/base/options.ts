/** The check of options objects. Under type stripping and in JavaScript, no compiler checks them first. */

/** What is known about one option. A table stands for an option that is itself an options object. */
type OptionKind = "value" | "flag" | "internal" | OptionTable;

export interface OptionTable {
  readonly [name: string]: OptionKind;
}

/**
 * The table of all options of a type, which the compiler keeps equal to that type. A boolean is a `flag`. An `internal`
 * option is accepted, but messages do not list it.
 */
export type OptionNames<Options> = {
  readonly [Name in keyof Required<Options>]:
    | "internal"
    | (NonNullable<Options[Name]> extends boolean ? "flag" : "value" | OptionTable);
};

export const NO_OPTION_NAMES: OptionTable = {};

/**
 * Checks that every defined field of `options` is in `names`. It runs for each request, so it allocates nothing.
 * @param parent  the name of the option whose value `options` is
 * @throws TypeError for an unknown option, a flag that is not a boolean, or options that are not an object
 */
export function checkOptions(options: unknown, names: OptionTable, parent?: string): void {
  if (options === undefined) return;
  if (!isOptionsObject(options))
    throw new TypeError(`${parent ?? "options"} must be an object of options; got ${kindOf(options)}`);
  for (const name in options) {
    const value = options[name];
    if (value === undefined) continue;
    if (!Object.hasOwn(names, name)) throw unknownOptionError(name, names, parent);
    // Untyped callers turn an option off with any falsy value.
    if (!value) continue;
    const kind = names[name];
    if (typeof kind === "object") checkOptions(value, kind, name);
    else if (kind === "flag" && value !== true)
      throw new TypeError(`${name} must be true or false; got ${kindOf(value)}`);
  }
}

/** Returns the options that `names` lists, including inherited ones, for a function that accepts only those. */
export function pickOptions<Options>(options: NoInfer<Options>, names: OptionNames<Options>): Options {
  const picked: Record<string, unknown> = {};
  for (const name in names) {
    const value: unknown = options[name];
    // A method of the caller's object, such as `authenticate`, needs that object as `this`.
    if (value !== undefined) picked[name] = typeof value === "function" ? value.bind(options) : value;
  }
  return picked as Options;
}

/** A promise or a collection is not an options object, although it has no unknown fields. */
export function isOptionsObject(options: unknown): options is Readonly<Record<string, unknown>> {
  return (
    typeof options === "object" && options !== null && !("then" in options || Symbol.iterator in options)
  );
}

/** Describes the type of a value for a message, for example "a string" or "an Array". */
export function kindOf(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  const kind = typeof value === "object" ? Object.prototype.toString.call(value).slice(8, -1) : typeof value;
  return `${/^[aeio]/i.test(kind) ? "an" : "a"} ${kind}`;
}

function unknownOptionError(name: string, names: OptionTable, parent: string | undefined): TypeError {
  const path = parent === undefined ? name : `${parent}.${name}`;
  const listed = Object.keys(names).filter((known) => names[known] !== "internal");
  const remedy = listed.length === 0 ? "there are no options here" : `the options are ${listed.join(", ")}`;
  return new TypeError(`unknown option ${path}; ${remedy}`);
}
