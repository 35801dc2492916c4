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
    tab: ["document", "activity", "leases", "locks"].includes(tab) ? tab : "keys",
    prefix: given.get("prefix") ?? "",
    key: given.get("key") || undefined,
    search: given.get("search") ?? "",
    since: given.get("since") ?? "",
    user: given.get("user") ?? "",
    lease: given.get("lease") || undefined,
    from: given.get("from") || undefined,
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

/** @param {string} prefix @param {string} since @param {string} user */
export function activityLink(prefix, since = "", user = "") {
  const sincePart = since === "" ? "" : `&since=${encoded(since)}`;
  const userPart = user === "" ? "" : `&user=${encoded(user)}`;
  return `#activity?prefix=${encoded(prefix)}${sincePart}${userPart}`;
}

/** @param {string} prefix */
export function documentLink(prefix) {
  return `#document?prefix=${encoded(prefix)}`;
}

/** @param {string} id */
export function leaseLink(id) {
  return `#leases?lease=${encoded(id)}`;
}
