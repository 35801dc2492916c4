import { decoded, encoded } from "./bytes.js";

/* The URL's fragment holds what the page shows, so that links, bookmarks and the Back button work. */

export function currentAddress() {
  const [tab = "", query = ""] = location.hash.slice(1).split("?");
  const given = new Map(
    query.split("&").map((part) => [part.split("=")[0], decoded(part.split("=")[1] ?? "")]),
  );
  return {
    tab: tab === "leases" || tab === "locks" ? tab : "keys",
    prefix: given.get("prefix") ?? "",
    key: given.get("key") || undefined,
    search: given.get("search") ?? "",
  };
}

/** @param {string} prefix @param {string | undefined} key @param {string} search */
export function linkTo(prefix, key = undefined, search = "") {
  const keyPart = key === undefined ? "" : `&key=${encoded(key)}`;
  const searchPart = search === "" ? "" : `&search=${encoded(search)}`;
  return `#keys?prefix=${encoded(prefix)}${keyPart}${searchPart}`;
}
