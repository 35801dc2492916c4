export const INTERFACES = ["typescript", "go", "asyncio", "python", "http", "command"] as const;
export type InterfaceName = (typeof INTERFACES)[number];

export const JOBS = [
  "get",
  "get-large",
  "range",
  "text",
  "json",
  "document",
  "put",
  "hot-key",
  "put-large",
  "txn",
  "watch",
  "lock",
  "settings",
  "backup",
  "export",
  "import",
  "start",
  "decode",
] as const;
export type JobName = (typeof JOBS)[number];

export type Selection = (interfaceName: InterfaceName, job: JobName) => boolean;

/**
 * Selects the rows that have one of the named interfaces and one of the named jobs. If `only` names no interface or no
 * job, all of that kind are selected.
 * @throws Error for an unknown name
 */
export function selectRows(only: readonly string[] = []): Selection {
  const known: readonly string[] = [...INTERFACES, ...JOBS];
  const unknown = only.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`unknown interface or job "${unknown}"; choose from ${known.join(", ")}`);
  const isSelected = (name: string, kind: readonly string[]): boolean =>
    only.includes(name) || !kind.some((other) => only.includes(other));
  return (interfaceName, job) => isSelected(interfaceName, INTERFACES) && isSelected(job, JOBS);
}
