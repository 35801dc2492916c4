import { currentAddress, leaseLink, linkTo } from "./address.js";
import { ask, unless } from "./api.js";
import { field, shown } from "./bytes.js";
import { element } from "./elements.js";
import { levelOf } from "./key-list.js";
import { dataNode, drawTable } from "./live-table.js";
import { counted, span } from "./words.js";

/* The list of leases, and the keys of one lease. */

/** @typedef {import("./api.js").Rights} Rights */

const LEASES_SHOWN = 500;
/** Only a lease in etcd can have more keys. */
const KEYS_SHOWN = 1_000;
const LEASE_ID = /^[0-9a-f]{16}$/i;

/** @param {Rights} rights @param {AbortSignal} signal */
export function drawLeases(rights, signal) {
  const { lease, from } = currentAddress();
  return lease === undefined ? drawList(from, rights, signal) : drawLease(lease, rights, signal);
}

/** @param {string | undefined} from  the first id @param {Rights} rights @param {AbortSignal} signal */
async function drawList(from, rights, signal) {
  const frame = {
    name: `leases from ${from}`,
    header: () => [element("div", { class: "row" }, element("h2", {}, "Leases"), idInput())],
    titles: ["Lease", "Time to live", "Expires in", "Keys"],
  };
  if (!rights.isAdministrator)
    return drawTable(frame, [], ["Only administrators may list leases. Each key shows when it expires."]);
  /** @type {{ leases: any[], cursor?: string }} */
  const { leases, cursor } = await ask("leases", { cursor: from }, { signal });
  signal.throwIfAborted();
  const rows = leases.slice(0, LEASES_SHOWN).map(({ id, ttlMs, leftMs, keys }) => ({
    id,
    cells: [dataNode(id), span(ttlMs), span(leftMs), link(leaseLink(id), counted(keys, "key"))],
  }));
  // The cursor of this list is a lease's id.
  const next = leases[LEASES_SHOWN]?.id ?? cursor;
  const footer = [];
  if (rows.length === 0 && next === undefined)
    footer.push(from === undefined ? "There are no leases." : "There are no further leases. ");
  if (from !== undefined) footer.push(link("#leases", "First page"), " ");
  if (next !== undefined) footer.push(link(`#leases?from=${next}`, "Next page"));
  drawTable(frame, rows, footer);
}

/** The field that opens a lease as soon as it holds a whole id. */
function idInput() {
  const label = "Open a lease by its id";
  const attributes = { type: "search", placeholder: label, "aria-label": label };
  const input = element("input", { ...attributes, autocomplete: "off", spellcheck: "false" });
  input.addEventListener("input", () => {
    const id = input.value.trim();
    if (LEASE_ID.test(id)) location.hash = leaseLink(id.toLowerCase());
  });
  return input;
}

/** @param {string} id @param {Rights} rights @param {AbortSignal} signal */
async function drawLease(id, rights, signal) {
  const frame = {
    name: `lease ${id}`,
    header: () => [element("h2", {}, "Lease ", dataNode(shown(id)))],
    titles: ["Key"],
  };
  if (!LEASE_ID.test(id)) return drawTable(frame, [], ["A lease id has 16 hex digits."]);
  const mayAsk = rights.mayWrite(undefined) && rights.mayReadSome("");
  if (!mayAsk) return drawTable(frame, [], ["Only users who may read and write keys can open a lease."]);
  const lease = await ask(`leases/${id}`, {}, { signal }).catch(unless("GONE"));
  signal.throwIfAborted();
  if (lease === undefined)
    return drawTable(frame, [], ["There is no such lease. It may have expired or been revoked."]);
  const { ttlMs, leftMs, keys, hidden, entries, cursor } = lease;
  const rows = entries.slice(0, KEYS_SHOWN).map((/** @type {any} */ entry) => {
    const key = field(entry, "key");
    return { id: key, cells: [link(linkTo(levelOf(key), key), dataNode(shown(key)))] };
  });
  const footer = [];
  if (hidden > 0) footer.push(`It has ${counted(hidden, "key")} that you may not read. `);
  if (cursor !== undefined || entries.length > KEYS_SHOWN)
    footer.push("Only the first keys are shown. Run kv_client lease keys to see all of them.");
  const summary = `It has ${counted(keys, "key")} and a time to live of ${span(ttlMs)}, and expires in ${span(leftMs)}.`;
  drawTable(frame, rows, footer, summary);
}

/** @param {string} href @param {Node | string} label */
function link(href, label) {
  return element("a", { href }, label);
}
