import { Option } from "commander";

export function certsOption(): Option {
  const option = new Option(
    "--certs <directory>",
    "encrypt all calls, and accept only callers with a certificate (kv_client cert makes them)",
  );
  // Compose files set a variable that they have no value for to nothing.
  return process.env["SUNDIAL_CERTS"] === "" ? option : option.env("SUNDIAL_CERTS");
}
