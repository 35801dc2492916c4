import { Option } from "commander";

export function certsOption(): Option {
  const option = new Option(
    "--certs <directory>",
    "directory of TLS certificates (see kv_client cert); encrypts all connections and requires client certificates",
  );
  // Compose files set a variable that they have no value for to nothing.
  return process.env["SUNDIAL_CERTS"] === "" ? option : option.env("SUNDIAL_CERTS");
}
