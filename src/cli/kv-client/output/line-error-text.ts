import type { LineError, Remedy } from "../../../kv/formats/line-error.ts";

const REMEDIES: Readonly<Record<Remedy, string>> = {
  splitFile: "split the file",
  chooseDocument: "choose one with --document, or repeat that option to merge several",
  chooseReferences:
    "add --references=expand to replace references with the file's values, or --references=text to store them as written",
  acceptEmptyValues: "if all values are empty, add --empty-values",
  acceptBlank: "add --assume-complete if that is expected",
  readAsJson: "if the file is JSON, use --format=json",
  readAsPairs: "to import an export, leave out --format",
  readAsSnapshot: "read its keys with export --from-backup, or restore it with kv_server --restore",
  checkConfigFormat: "check --format, or store the whole file with put KEY - < FILE",
  checkPairFormat: [
    'import reads lines such as {"key":"…","value":"…"}, and the output of kv_client export, etcdctl get -w json and consul kv export',
    "for a configuration file, add --format=env, --format=json or --format=yaml",
    "to store a whole file under one key, use put KEY - < FILE",
  ].join("; "),
};

/** Formats an error in an imported file, with the options of `kv_client` that help. */
export function lineErrorText(
  fileName: string,
  { file = fileName, line, message, remedy }: LineError,
): string {
  return `${file}:${line}: ${message}${remedy === undefined ? "" : `; ${REMEDIES[remedy]}`}`;
}
