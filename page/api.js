import { bytesOfArray, encoded, field, hexOf } from "./bytes.js";

/** A refusal of the server. */
export class Refusal extends Error {
  /** @param {string} code @param {string} detail @param {object} fields  the further fields of the response */
  constructor(code, detail, fields = {}) {
    super(detail);
    this.code = code;
    this.fields = fields;
  }
}

const UNKNOWN_OUTCOME = "the change may or may not have been made";
/** A server that hangs accepts the request. */
const ANSWER_MS = 40_000;

/**
 * Keys go into the query: a browser would take `..` out of a path.
 *
 * @param {string} path
 * @param {Record<string, string | number | boolean | undefined>} query  strings are bytes
 * @param {RequestInit} request
 * @returns {Promise<any>}
 */
export async function ask(path, query = {}, request = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const url = `v1/${path}?${given.map(([name, value]) => `${name}=${encoded(String(value))}`).join("&")}`;
  const signal = AbortSignal.any([
    AbortSignal.timeout(ANSWER_MS),
    ...(request.signal ? [request.signal] : []),
  ]);
  const isWrite = request.method !== undefined && query["dryRun"] !== true;
  // A proxy may send a write again to another server.
  const headers = { ...(isWrite && { "idempotency-key": newIdempotencyKey() }), ...request.headers };
  try {
    return await resultOf(await fetch(absoluteUrl(url), { ...request, headers, signal }));
  } catch (error) {
    request.signal?.throwIfAborted();
    const reason = error instanceof SyntaxError ? "the response is not JSON" : "the server is not responding";
    const refusal = error instanceof Refusal ? error : new Refusal("UNAVAILABLE", reason);
    // Even if this server changed nothing, a proxy may have tried another server first.
    if (isWrite && ["UNAVAILABLE", "BUSY"].includes(refusal.code)) {
      const cause =
        refusal.message.replace(/(^|; )nothing was (changed|written)/i, "") || "the request failed";
      throw new Refusal("UNCERTAIN", `${cause}; ${UNKNOWN_OUTCOME}`);
    }
    throw refusal;
  }
}

/** `fetch` rejects a URL with a password, which a relative URL inherits from the page. @param {string} relative */
export function absoluteUrl(relative) {
  return new URL(relative, location.origin + location.pathname);
}

/** Returns the JSON of a response, the text and the ETag of YAML, or undefined if nothing has changed. @param {Response} response */
export async function resultOf(response) {
  const { ok, status, headers } = response;
  const type = headers.get("content-type") ?? "";
  if (status === 304) return undefined;
  if (ok && type === "application/yaml")
    return {
      text: await response.text(),
      etag: headers.get("etag"),
      revision: Number(headers.get("sundial-revision")),
    };
  if (ok) return response.json();
  if (type.startsWith("application/problem+json")) {
    const { code, detail, ...fields } = await response.json();
    // The server's text advises the authors of RPC clients.
    if (code === "UNCERTAIN") throw new Refusal(code, `the write was not confirmed; ${UNKNOWN_OUTCOME}`);
    throw new Refusal(code, detail.trim().replace(/^\S+ refused: /, ""), fields);
  }
  if (status === 413) throw new Refusal("TOO_LARGE", "the request is too large for a proxy (HTTP 413)");
  const text = type.startsWith("text/plain") ? (await response.text()).trim() : "";
  throw new Refusal(status >= 500 ? "UNAVAILABLE" : "OFF", text || `a proxy responded with HTTP ${status}`);
}

/** `crypto.randomUUID` is not available on a page without HTTPS. */
export function newIdempotencyKey() {
  return hexOf(bytesOfArray(crypto.getRandomValues(new Uint8Array(16))));
}

/** Makes a listing continue at the current revision, instead of its first. @param {string | undefined} cursor */
export function atCurrentRevision(cursor) {
  return cursor?.replace(/^\d+/, "0");
}

/** Whether a write that failed may have been applied. @param {unknown} error */
export function isUncertain(error) {
  return error instanceof Refusal && error.code === "UNCERTAIN";
}

/** For `catch`: these refusals give undefined. @param {...string} codes */
export function unless(...codes) {
  return (/** @type {unknown} */ error) => {
    if (error instanceof Refusal && codes.includes(error.code)) return undefined;
    throw error;
  };
}

/** @param {unknown} error */
export function sentenceOf(error) {
  const text = error instanceof Error ? error.message : String(error);
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;
}

/** What the user may do. The page offers and requests nothing else, because the server would log each denial. */
export class Rights {
  /** @param {{ names: string[], user?: string, unrestricted: boolean, rights: { denied: boolean, may: string[] }[] }} whoami */
  constructor({ names, user, unrestricted, rights }) {
    this.user = user ?? names[0]?.replace(/^user:/, "");
    this.isUnrestricted = unrestricted;
    this.all = rights.map((right) => ({ ...right, start: field(right, "start"), end: field(right, "end") }));
  }

  get isAdministrator() {
    const rules = this.all.filter(({ may }) => may.includes("admin"));
    return this.isUnrestricted || (rules.length > 0 && !rules.some(({ denied }) => denied));
  }

  /** @param {string | undefined} key  undefined: any */
  mayWrite(key) {
    return this.may("write", key);
  }

  /** @param {string} key */
  mayRead(key) {
    return this.may("read", key);
  }

  /** @param {string} prefix */
  mayReadAll(prefix) {
    return this.boundsIn(prefix).every((key) => this.mayRead(key));
  }

  /** @param {string} prefix */
  mayWriteSome(prefix) {
    return this.boundsIn(prefix).some((key) => this.mayWrite(key));
  }

  /** @param {string} prefix */
  mayReadSome(prefix) {
    return this.boundsIn(prefix).some((key) => this.mayRead(key));
  }

  /** Returns the keys of a prefix at which the permissions can change. @param {string} prefix */
  boundsIn(prefix) {
    return [
      prefix,
      ...this.all.flatMap(({ start, end }) => [start, end]).filter((key) => key.startsWith(prefix)),
    ];
  }

  /** @param {"read" | "write"} action @param {string | undefined} key  undefined: any */
  may(action, key) {
    const covering = this.all.filter(
      ({ start, end }) => key === undefined || (key >= start && (end === "" || key < end)),
    );
    const isDenied = key !== undefined && covering.some(({ denied, may }) => denied && may.includes(action));
    const isGranted = covering.some(
      ({ denied, may }) =>
        !denied && (may.includes(action) || (may.includes("admin") && this.isAdministrator)),
    );
    return this.isUnrestricted || (isGranted && !isDenied);
  }

  /** The longest ranges that the user may read, in order. An empty `end` includes all later keys. */
  get readableRanges() {
    const bounds = [...new Set(this.boundsIn(""))].sort();
    /** @type {{ start: string, end: string }[]} */
    const ranges = [];
    for (const [at, start] of bounds.entries()) {
      if (!this.mayRead(start)) continue;
      const end = bounds[at + 1] ?? "";
      const previous = ranges.at(-1);
      if (previous?.end === start) previous.end = end;
      else ranges.push({ start, end });
    }
    return ranges;
  }

  get readablePrefixes() {
    return this.all.filter(({ denied, may }) => !denied && may.includes("read")).map(({ start }) => start);
  }
}
