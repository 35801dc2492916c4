import { Option } from "commander";

export function certsOption(): Option {
  const option = new Option(
    "--certs <directory>",
    "directory of TLS certificates (see kv_client cert); encrypts all connections and requires client certificates",
  );
  // An empty variable counts as unset, because Docker Compose passes undefined variables as empty strings.
  return process.env["SUNDIAL_CERTS"] === "" ? option : option.env("SUNDIAL_CERTS");
}
