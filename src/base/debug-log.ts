/** A logger of the `debug` package, or one that does nothing. */
export interface Log {
  (format: string, ...values: readonly unknown[]): void;
  /** Whether this logger writes anything. Check it before building an expensive argument. */
  readonly enabled: boolean;
}

const silent: Log = Object.assign(() => {}, { enabled: false });

/**
 * The logger `sundial:<module>`.
 *
 * `debug` is loaded only when the environment variable `DEBUG` is set, because loading it takes a good part
 * of the start-up time of a one-shot command. `debug.enable()` at run time therefore comes too late.
 */
export function logFor(module: string): Log {
  if (!process.env["DEBUG"]) return silent;
  const namespace = `sundial:${module}`;
  return loadDebug()?.(namespace) ?? plainLog(namespace, process.env["DEBUG"]);
}

/** Logs without the `debug` package, if the comma-separated patterns select the namespace. */
function plainLog(namespace: string, selection: string): Log {
  const matches = (pattern: string): boolean =>
    new RegExp(`^${pattern.split(/\*+/).map(RegExp.escape).join(".*")}$`).test(namespace);
  const patterns = selection.split(/[\s,]+/);
  const isExcluded = patterns.some((pattern) => pattern.startsWith("-") && matches(pattern.slice(1)));
  if (isExcluded || !patterns.some(matches)) return silent;
  const log = (format: string, ...values: readonly unknown[]): void =>
    console.error(`${new Date().toISOString()} ${namespace} ${format}`, ...values);
  return Object.assign(log, { enabled: true });
}

interface Debug {
  (namespace: string): Log;
  /** The output function of all loggers. By default it writes to standard error, and blocks if the reader is slow. */
  log: (...values: readonly unknown[]) => void;
}

/** Loads the `debug` package. Returns undefined in an application's bundle that cannot reach the package. */
function loadDebug(): Debug | undefined {
  try {
    return process.getBuiltinModule("node:module").createRequire(import.meta.url)("debug");
  } catch {
    return undefined;
  }
}

/** Gives each line of all loggers to `say` instead of writing it to standard error. */
export function sendLogTo(say: (line: string) => void): void {
  if (!process.env["DEBUG"]) return;
  const { format } = process.getBuiltinModule("node:util");
  const debug = loadDebug();
  if (debug !== undefined) debug.log = (...values) => say(format(...values));
}
