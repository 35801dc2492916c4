/** Writes a `.env` file whose values stay text for `import`, for Docker Compose, and for a shell that reads the file. */
import type { DocumentMap, DocumentValue } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { variablesOf } from "../../document/variables.ts";

const NEEDS_NO_QUOTES = /^[\w./:@,+=%-]*$/;
/** Compose takes a backslash before a single quote for an escape, and readers drop a carriage return with the line end. */
const NEEDS_DOUBLE_QUOTES = /['\r]|\\$/;

/** @throws DocumentError */
export function writeEnv(document: DocumentMap): string {
  return Array.from(variablesOf(document), ([name, value]) => lineOf(name, value)).join("");
}

function lineOf(name: string, value: DocumentValue): string {
  // A shell would run the line as a command, and print its value in the error. A name from a `.env` file has another reader.
  if (/^\d/.test(name) && value.mark !== "variable")
    throw new DocumentError(
      "NOT_IN_FORMAT",
      value.key,
      `would be the variable ${name}, which a shell cannot set because it starts with a digit; rename or exclude the key, or use another format`,
    );
  return `${name}=${quoted(value)}\n`;
}

function quoted({ key, text }: DocumentValue): string {
  if (NEEDS_NO_QUOTES.test(text)) return text;
  if (!NEEDS_DOUBLE_QUOTES.test(text)) return `'${text}'`;
  // In double quotes, a shell would run the text between backticks, and the other readers have no escape for them.
  if (text.includes("`"))
    throw new DocumentError(
      "NOT_IN_FORMAT",
      key,
      "has a backtick in a value that needs double quotes, which a .env file cannot hold safely; exclude the key, or use another format",
    );
  return `"${text.replace(/["\\$]/g, "\\$&").replaceAll("\r", "\\r")}"`;
}
