const warned = new Set<string>();

/** Emits a process warning about the consequence of an option that is applied. The process emits each message only once. */
export function warnOfOption(message: string): void {
  if (warned.has(message)) return;
  warned.add(message);
  process.emitWarning(message, { code: "SUNDIAL_OPTION" });
}
