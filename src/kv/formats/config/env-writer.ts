/** Writes a `.env` file whose values stay text for `import`, for Docker Compose, and for a shell that reads the file. */
import type { DocumentMap, DocumentValue } from "../../document/document.ts";
import { DocumentError } from "../../document/document-error.ts";
import { variablesOf } from "../../document/variables.ts";

const NEEDS_NO_QUOTES = /^[\w./:@,+=%-]*$/;
/** Compose takes a backslash before a single quote for an escape, and readers drop a carriage return with the line end. */
const NEEDS_DOUBLE_QUOTES = /['\r]|\\$/;

/** @throws DocumentError */
export function writeEnv(document: DocumentMap): string {
  return Array.from(variablesOf(document), ([name, value]) => `${name}=${quoted(value)}\n`).join("");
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
