/** `SUNDIAL_ENGINE=etcd` limits the tests to one engine, so that the matrix of etcd versions does not repeat the other. */
export function isSelected(engine: string): boolean {
  return engine === (process.env["SUNDIAL_ENGINE"] ?? engine);
}
