/** Exits quietly if standard output is closed early, as in `kv_server --help | head`. */
export function endWithHelpReader(): void {
  process.stdout.on("error", () => process.exit());
}
