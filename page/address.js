import { decoded, encoded } from "./bytes.js";

/* The URL's fragment holds what the page shows, so that links, bookmarks and the Back button work. */

export function currentAddress() {
  const [tab = "", query = ""] = splitAtFirst(location.hash.slice(1), "?");
  const given = new Map(
    query.split("&").map((part) => {
      const [name, value = ""] = splitAtFirst(part, "=");
      return [name, decoded(value)];
    }),
  );
  return {
    tab: tab === "leases" || tab === "locks" ? tab : "keys",
    prefix: given.get("prefix") ?? "",
    key: given.get("key") || undefined,
    search: given.get("search") ?? "",
  };
}

/** @param {string} text @param {string} separator */
function splitAtFirst(text, separator) {
  const [first, ...rest] = text.split(separator);
  return [first, rest.join(separator)];
}

/** @param {string} prefix @param {string | undefined} key @param {string} search */
export function linkTo(prefix, key = undefined, search = "") {
  const keyPart = key === undefined ? "" : `&key=${encoded(key)}`;
  const searchPart = search === "" ? "" : `&search=${encoded(search)}`;
  return `#keys?prefix=${encoded(prefix)}${keyPart}${searchPart}`;
}
