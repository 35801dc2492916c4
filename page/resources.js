import { bar, element, show, table } from "./elements.js";
import { capital, count, nameOf, size } from "./words.js";

/** @typedef {import("../src/kv/front/monitor/page-data.ts").PageData} PageData */
/** @typedef {import("../src/kv/front/monitor/page-data.ts").ResourceData} ResourceData */

/** Draws the use of each resource on each server. @param {PageData} data */
export function drawResources({ servers, resources, warnings, notes }) {
  show("level", notes, () =>
    notes.length === 0 ? [] : [element("b", {}, "For downgrades: "), notes.join(" ")],
  );
  show("warnings", warnings, () => warnings.map((warning) => element("li", {}, `Warning: ${warning}.`)));
  const titles = ["Resource", ...servers.map(({ server }) => capital(nameOf(server)))];
  show("resources", [titles, resources], () => [table(titles, resources.map(cellsOf))]);
}

/** @param {ResourceData} resource */
function cellsOf({ title, unit, uses }) {
  const amount = unit === "bytes" ? size : count;
  const cells = uses.map((use) => {
    if (use === null) return "–";
    const { used, limit, ratio, refusing } = use;
    const cell = element("div", {}, limit === null ? amount(used) : `${amount(used)} of ${amount(limit)}`);
    if (refusing) cell.append(" ", element("strong", {}, "refusing"));
    if (ratio !== undefined) cell.append(bar(ratio, 1, title));
    return cell;
  });
  return [capital(title), ...cells];
}
