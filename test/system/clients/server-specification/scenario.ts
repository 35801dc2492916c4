import type { Language, SpecOptions } from "./implementations.ts";
import type { SpecServer } from "./spec-server.ts";

/** Starts a server that lives until the scenario ends. */
export type Serve = (options?: SpecOptions, wrapper?: readonly string[]) => Promise<SpecServer>;

export type Scenario = (serve: Serve, language: Language) => Promise<void>;

/** The key is the first cell of a row in README.md. A colon and a detail may follow. */
export type Scenarios = Readonly<Record<string, Scenario>>;
