import { encoded, field } from "./bytes.js";

/** A refusal of the server. */
export class Refusal extends Error {
  /** @param {string} code @param {string} detail */
  constructor(code, detail) {
    super(detail);
    this.code = code;
  }
}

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
  const response = await fetch(url, { ...request, signal }).catch(() => {
    const doubt = request.method === undefined ? "" : "; the change may or may not have been made";
    throw new Refusal("UNAVAILABLE", `the server is not responding${doubt}`);
  });
  if (response.ok) return response.json();
  const isProblem = response.headers.get("content-type") === "application/problem+json";
  const { code, detail } = isProblem ? await response.json() : { code: "OFF", detail: await response.text() };
  throw new Refusal(code, detail.trim());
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
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

/** What the user may do. It only decides what is offered: the server checks each call. */
export class Rights {
  /** @param {{ names: string[], unrestricted: boolean, rights: { denied: boolean, may: string[] }[] }} whoami */
  constructor({ names, unrestricted, rights }) {
    this.user = names[0]?.replace(/^user:/, "");
    this.isUnrestricted = unrestricted;
    this.all = rights.map((right) => ({ ...right, start: field(right, "start"), end: field(right, "end") }));
  }

  /** @param {string | undefined} key  undefined: any */
  mayWrite(key) {
    const covering = this.all.filter(
      ({ start, end }) => key === undefined || (key >= start && (end === "" || key < end)),
    );
    const isDenied = key !== undefined && covering.some(({ denied, may }) => denied && may.includes("write"));
    const isGranted = covering.some(
      ({ denied, may }) => !denied && (may.includes("write") || may.includes("admin")),
    );
    return this.isUnrestricted || (isGranted && !isDenied);
  }

  get readablePrefixes() {
    return this.all.filter(({ denied, may }) => !denied && may.includes("read")).map(({ start }) => start);
  }
}
