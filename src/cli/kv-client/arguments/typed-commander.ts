/**
 * Commander's classes, with types that record each argument and option that a command declares. The files in
 * `definitions/` use them, so that the compiler can check a definition against its handler. Only commander itself
 * is loaded at run time.
 */
import type * as typed from "@commander-js/extra-typings";
import { Argument as PlainArgument, Option as PlainOption } from "commander";

export type { Command } from "@commander-js/extra-typings";

export const Argument = PlainArgument as unknown as typeof typed.Argument;
export const Option = PlainOption as unknown as typeof typed.Option;

/** An argument whose text is parsed to a `Value`. */
export type Argument<Usage extends string, Value> = typed.Argument<Usage, undefined, Value>;

/** An option whose text is parsed to a `Value`. */
export type Option<Usage extends string, Value = undefined, Default = undefined> = typed.Option<
  Usage,
  undefined,
  Default,
  Value
>;
