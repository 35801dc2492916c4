import type { RpcService, ServiceProcedure } from "../procedure.ts";

type Row = Pick<ServiceProcedure<unknown, unknown>, "method"> & {
  readonly procedure: { readonly name: string };
};

/** Whether the application's handlers object omits the method for this procedure. */
export function isUnimplemented(
  { method }: Row,
  { handlers }: { readonly handlers?: object | undefined },
): boolean {
  if (method === undefined || handlers === undefined) return false;
  const handler = Reflect.get(handlers, method);
  // Treat a method inherited from Object, such as `toString`, as a missing handler.
  return handler === undefined || handler === Reflect.get(Object.prototype, method);
}

/**
 * Warns about each service that has both a procedure without a handler and a handler without a procedure. This happens
 * when a new procedure changes the generated method names, and nothing checks the program's types.
 */
export function warnOfUnmatchedHandlers(services: readonly RpcService[]): void {
  for (const service of services) {
    const missing = [...service.procedures.values()].filter((row) => isUnimplemented(row, service));
    if (service.handlers === undefined || missing.length === 0) continue;
    // One object can implement several versions.
    const sharing = services.filter(({ handlers }) => handlers === service.handlers);
    const methods = new Set(
      sharing.flatMap(({ procedures }) => [...procedures.values()].map((row) => row.method)),
    );
    // The row of procedure 0 does not name its method, because that handler is optional.
    const pings = sharing.flatMap(({ procedures }) => procedures.get(0) ?? []).filter((row) => !row.method);
    const isMatched = (name: string): boolean => methods.has(name) || isNamedAfter(name, pings);
    const unmatched = handlerNames(service.handlers, missing).filter((name) => !isMatched(name));
    if (unmatched.length === 0) continue;
    const expected = missing.map(({ procedure, method }) => `${procedure.name} (${method})`);
    process.emitWarning(
      `${service.name} has no procedure for the handler ${unmatched.join(", ")}, and no handler for ` +
        `${expected.join(", ")}; rename the handler, or keep the method names with rpcgen-ts --method-prefix`,
      { code: "SUNDIAL_HANDLER" },
    );
  }
}

/**
 * Returns the names of the functions that are meant as handlers. A class also has helper methods, so its methods count
 * only if their name is that of a missing procedure.
 */
function handlerNames(handlers: object, missing: readonly Row[]): string[] {
  const owners: object[] = [];
  for (
    let owner = handlers;
    owner !== null && owner !== Object.prototype;
    owner = Object.getPrototypeOf(owner)
  )
    owners.push(owner);
  const names = [...new Set(owners.flatMap(functionNames))];
  if (owners.length === 1) return names;
  return names.filter((name) => isNamedAfter(name, missing));
}

/** Whether a name is that of one of these procedures, less some prefix. */
function isNamedAfter(name: string, rows: readonly Row[]): boolean {
  const letters = (text: string): string => text.replaceAll("_", "").toLowerCase();
  return rows.some(({ procedure }) => letters(procedure.name).endsWith(letters(name)));
}

/** Lists an object's own functions, without running its getters. */
function functionNames(owner: object): string[] {
  return Object.entries(Object.getOwnPropertyDescriptors(owner))
    .filter(([name, { value }]) => typeof value === "function" && name !== "constructor")
    .map(([name]) => name);
}
