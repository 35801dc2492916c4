/** Exits with one line of advice if the development dependencies are missing, as they are with NODE_ENV=production. */
try {
  for (const name of ["tsx", "typescript"]) import.meta.resolve(`${name}/package.json`);
} catch {
  console.error(`Sundial's build tools are not installed; run "npm ci --include=dev" in the clone`);
  process.exit(1);
}
