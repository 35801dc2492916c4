/** Draws the headline results as bars that point to the better system, on a logarithmic scale. */
import type { Group, Headline } from "./rows.ts";

const WIDTH = 600;
const MARGIN = 14;
const LINE_HEIGHT = 22;
const BAR_HEIGHT = 14;
/** Where the two systems are equal. */
const AXIS = 365;
/** The scale is smaller if a bar would otherwise be too long. */
const PIXELS_PER_DOUBLING_MAX = 32;
/** Leaves room for the caption. */
const BAR_LENGTH_MAX = 180;

/** Blue and orange differ for readers with any common colour blindness. */
const SUNDIAL_COLOUR = "#0b62c4";
const ETCD_COLOUR = "#b85400";

function text(x: number, line: number, contents: string, attributes: string = ""): string {
  const escaped = contents.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
  return `<text x="${x}" y="${line * LINE_HEIGHT}"${attributes}>${escaped}</text>`;
}

function doublingsIn(ratio: number): number {
  return Math.abs(Math.log2(ratio));
}

function pixelsPerDoubling(groups: readonly Group<Headline>[]): number {
  const doublings = groups.flatMap(({ rows }) => rows.map(({ ratio }) => doublingsIn(ratio)));
  return Math.min(PIXELS_PER_DOUBLING_MAX, BAR_LENGTH_MAX / Math.max(...doublings));
}

function bar({ label, ratio }: Headline, isHigherBetter: boolean, line: number, scale: number): string[] {
  const advantage = isHigherBetter ? ratio : 1 / ratio;
  const isAhead = advantage >= 1;
  const factor = isAhead ? advantage : 1 / advantage;
  const length = Math.max(1, Math.round(doublingsIn(ratio) * scale));
  const left = isAhead ? AXIS : AXIS - length;
  const top = line * LINE_HEIGHT - BAR_HEIGHT + 2;
  const colour = isAhead ? SUNDIAL_COLOUR : ETCD_COLOUR;
  const caption = `${factor.toFixed(factor < 10 ? 1 : 0)}×`;
  return [
    text(MARGIN, line, label),
    `<rect x="${left}" y="${top}" width="${length}" height="${BAR_HEIGHT}" fill="${colour}"/>`,
    isAhead ? text(left + length + 5, line, caption) : text(left - 5, line, caption, ' text-anchor="end"'),
  ];
}

/** Returns an SVG image. It has a white background, so that it is also readable on a dark page. */
export function chartOf(groups: readonly Group<Headline>[]): string {
  const shapes = [
    text(AXIS - 8, 1, "← etcd is better", ` text-anchor="end" font-weight="bold" fill="${ETCD_COLOUR}"`),
    text(AXIS + 8, 1, "Sundial is better →", ` font-weight="bold" fill="${SUNDIAL_COLOUR}"`),
  ];
  const scale = pixelsPerDoubling(groups);
  let line = 1;
  for (const { title, isHigherBetter, rows } of groups) {
    line += 1.5;
    shapes.push(text(MARGIN, line, title, ' font-weight="bold"'));
    for (const row of rows) shapes.push(...bar(row, isHigherBetter, ++line, scale));
  }
  const height = line * LINE_HEIGHT + MARGIN;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img" font-family="Helvetica, Arial, sans-serif" font-size="14" fill="#1f2328">
<title>Sundial compared with etcd</title>
<rect width="${WIDTH}" height="${height}" rx="6" fill="#ffffff"/>
${shapes.join("\n")}
<path d="M${AXIS} 8V${height - 8}" stroke="#59636e"/>
</svg>
`;
}
