/**
 * The comments in `src` are written for a reader who has not yet read the code
 * (docs/internals/development.md#code-rules).
 */
import { dirname } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesUnder } from "./support/source-files.ts";

const HANDWRITTEN = filesUnder("src").filter(({ path }) => !path.includes("/gen/"));

/** Forms that save words, at the price that only the author understands them. */
const COMPRESSED_FORMS = [
  {
    pattern:
      /(?:^|[.;] |@param \S+ +|@returns )(?:Of|That of|Those of)\b(?! course)|@(?:param \S+|returns) +(?:of|that of|those of) /,
    advice: 'name the thing, instead of beginning with "Of" or "That of"',
  },
  {
    pattern: /(?:^|[.;,] |@param \S+ +|@returns )(?:undefined|null|true|false|empty|absent|none|-?\d+): /i,
    advice: 'write "or undefined if …", instead of "undefined: …"',
  },
  { pattern: /\(the promise\)/, advice: 'write "Rejects with …", instead of "(the promise)"' },
];

/** Returns the text of each comment on one line, without its markers and code examples. */
function commentsIn(source: string): string[] {
  const comments = source.matchAll(/^ *\/\*[\s\S]*?\*\/|^(?: *\/\/.*\n)+|(?<=[;,{] )\/\/ .*/gm);
  return [...comments].map(([comment]) =>
    comment
      .replace(/\*\/$|^ *(?:\/\*\*?|\*|\/\/) ?/gm, "")
      .replace(/```[\s\S]*?```|`[^`]*`/g, "CODE")
      .replace(/ *\n+/g, " ")
      .trim(),
  );
}

function complaintsAbout(source: string): string[] {
  return commentsIn(source).flatMap((comment) =>
    COMPRESSED_FORMS.filter(({ pattern }) => pattern.test(comment)).map(
      ({ advice }) => `${advice}: ${comment}`,
    ),
  );
}

test("no comment uses a compressed form", () => {
  const complaints = HANDWRITTEN.flatMap(({ path, text }) =>
    complaintsAbout(text).map((complaint) => `${path}: ${complaint.slice(0, 160)}`),
  );
  assert.ok(complaints.length === 0, complaints.join("\n"));
});

test("each compressed form is recognised, and plain English is not", () => {
  for (const comment of [
    "/** Of its last record. */",
    "// That of the leader.\n",
    "/**\n * Opens the log.\n * @param size  of the file\n */",
    "/** The server that leads; 0: none. */",
    "/**\n * The name. Undefined: there is none.\n */",
    "/** @throws Error (the promise) */",
  ])
    assert.is(complaintsAbout(comment).length, 1, comment);
  assert.equal(
    complaintsAbout("/** The leader's id, or 0 if there is no leader. Default: 0. See `a; true: b`. */"),
    [],
  );
});

test("each folder has one entry file, which begins with what the folder does and where to start reading", () => {
  const entryFiles = new Map(HANDWRITTEN.map(({ path }) => [dirname(path), 0]));
  for (const { path, text } of HANDWRITTEN) {
    if (text.startsWith("/*") && commentsIn(text)[0]!.includes("Start reading"))
      entryFiles.set(dirname(path), entryFiles.get(dirname(path))! + 1);
  }
  assert.equal(
    [...entryFiles].filter(([, count]) => count !== 1).map(([folder, count]) => `${folder} has ${count}`),
    [],
  );
});

test("a file's first comment says what the file is before it names the tests", () => {
  const complaints = HANDWRITTEN.filter(({ text }) => /^[/*\s]*Tested\b/.test(text)).map(
    ({ path }) => `${path} must begin with a sentence that says what the file is`,
  );
  assert.equal(complaints, []);
});

test.run();
