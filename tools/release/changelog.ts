const UNRELEASED = "Unreleased";
const UPGRADE = "When you upgrade";
const PARTS: readonly string[] = [
  "Wrong results that are corrected",
  UPGRADE,
  "Security and data-loss fixes",
  "Changes by area",
];

interface Section {
  readonly title: string;
  readonly text: string;
}

function sectionsOf(markdown: string, level: number): Section[] {
  const [, ...pieces] = markdown.split(new RegExp(`^#{${level}} `, "m"));
  return pieces.map((piece) => {
    const [title, ...lines] = piece.split("\n");
    return { title: title!.trim(), text: lines.join("\n").trim() };
  });
}

function checkParts(release: Section): void {
  const parts = sectionsOf(release.text, 3);
  const titles = parts.map(({ title }) => title);
  if (!titles.includes(UPGRADE) || titles.length < 2)
    throw new Error(
      `"${release.title}" in the changelog needs the part "${UPGRADE}", and a part with changes`,
    );
  if (titles.join() !== PARTS.filter((title) => titles.includes(title)).join())
    throw new Error(
      `"${release.title}" in the changelog can have only these parts, in this order: ${PARTS.join("; ")}`,
    );
  const empty = parts.find(({ text }) => text === "");
  if (empty !== undefined) throw new Error(`the part "${empty.title}" in the changelog is empty`);
}

/**
 * Returns the changelog with `version` as the title of its first section.
 * @throws Error if that section belongs to another release, or is incomplete
 */
export function releasedChangelog(changelog: string, version: string): string {
  const [first, ...earlier] = sectionsOf(changelog, 2);
  if (earlier.some(({ title }) => title === version))
    throw new Error(`the changelog already has the release ${version}; choose a higher version`);
  if (first === undefined || (first.title !== UNRELEASED && first.title !== version))
    throw new Error(
      `the changelog must begin with the section "${UNRELEASED}" or "${version}"; add or rename it`,
    );
  checkParts(first);
  return changelog.replace(`## ${first.title}`, `## ${version}`);
}
