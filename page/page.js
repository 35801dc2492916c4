import { absoluteUrl, Refusal, resultOf, sentenceOf } from "./api.js";
import { drawAnew, drawCharts, knownMs, resizeCharts } from "./charts.js";
import { refreshClients } from "./clients.js";
import { bar, byId, clear, element, show } from "./elements.js";
import { refresh } from "./freshness.js";
import { drawResources } from "./resources.js";
import { capital, count, counted, dateTime, nameOf, size, span, time } from "./words.js";

/** @typedef {import("../src/kv/front/monitor/page-data.ts").PageData} PageData */
/** @typedef {import("../src/kv/front/monitor/page-data.ts").ServerData} ServerData */

const LOOK_MS = 5_000;
/** A hung server accepts the request but never answers. */
const ANSWER_MS = 5_000;
/** Until there are two moments to draw a line between. */
const FIRST_LOOKS_MS = 1_000;

/** @param {PageData} data */
function draw(data) {
  const { problems, servers, events } = data;
  const state =
    problems.length === 0 ? "well" : problems.some(({ isSerious }) => isSerious) ? "bad" : "worry";
  byId("health").className = state;
  document.title = `${{ well: "✓", worry: "!", bad: "✕" }[state]} Sundial`;
  show("asked", data.self, () => [`Reported by ${data.self === 0 ? "this gateway" : nameOf(data.self)}`]);
  const [worst] = problems;
  const isServing = state === "worry" && data.currentServer !== undefined;
  const outcome = isServing ? " The cluster still serves reads and writes." : "";
  const verdict = worst === undefined ? healthySummary(servers) : `${capital(worst.text)}.${outcome}`;
  show("verdict", verdict, () => [verdict]);
  show("advice", worst?.advice ?? "", () => (worst === undefined ? [] : adviceNodes(worst.advice)));
  show("problems", problems.slice(1), () =>
    problems.slice(1).map(({ text, advice }) => element("li", {}, `${capital(text)}; ${advice}.`)),
  );
  const totals = [...trafficOf(data), ...contentsOf(data)];
  show("totals", totals, () => totals.flatMap(total));
  show(
    "servers",
    servers.map((server) => cardKey(server, data)),
    () => servers.map((server) => card(server, data)),
  );
  show("events", events, () => events.map(event));
  drawResources(data);
  drawCharts(data);
  void refreshClients(data.mayListClients === true);
}

/** Shows the first step, and folds the rest away. @param {string} advice */
function adviceNodes(advice) {
  const [first = "", ...rest] = `${capital(advice)}.`.split(/(?<=\.) (?=[A-Z])/);
  if (rest.length === 0) return [first];
  const more = element("p", {}, rest.join(" "));
  return [first, element("details", {}, element("summary", {}, "If that does not help"), more)];
}

/** @param {readonly ServerData[]} servers */
function healthySummary(servers) {
  if (servers.every(({ role }) => role === "gateway"))
    return "Healthy. etcd has a leader, and all of its members are responding.";
  if (servers.length === 1)
    return "Healthy. This is the only server, so the store is unavailable if it fails.";
  const voters = servers.filter(({ role }) => role !== "learner" && role !== "joining").length;
  const tolerated = Math.floor((voters - 1) / 2);
  const tolerance =
    tolerated === 0
      ? "The cluster needs three voters to tolerate a failure."
      : `The cluster can tolerate the failure of ${counted(tolerated, "server")}.`;
  return `Healthy. All ${servers.length} servers are responding. ${tolerance}`;
}

/** @typedef {{ label: string, value: string, note?: string, failures?: string, used?: number, limit?: number }} Total */

/** The charts of the latest response that had a sample. @type {PageData["charts"] | undefined} */
let sampled;

/** @param {PageData} data @returns {Total[]} */
function trafficOf({ charts, times }) {
  if (times.length > 0) sampled = charts;
  const latest = (/** @type {keyof PageData["charts"]} */ figure) =>
    Object.values(sampled?.[figure] ?? {}).flatMap((values) => values.at(-1) ?? []);
  const sum = (/** @type {number[]} */ values) => values.reduce((all, one) => all + one, 0);
  const rate = (
    /** @type {string} */ label,
    /** @type {number[]} */ served,
    /** @type {number[]} */ failed,
  ) => ({
    label,
    value: served.length === 0 ? "–" : count(sum(served)),
    ...(sum(failed) > 0 && { failures: `and ${count(sum(failed))} failed` }),
  });
  const latencies = latest("writeMs");
  return [
    rate("Writes per second", latest("writes"), latest("failedWrites")),
    rate("Reads per second", latest("reads"), latest("failedReads")),
    {
      label: "Write latency",
      value: latencies.length === 0 ? "–" : time(Math.max(...latencies)),
      note: "99th percentile",
    },
  ];
}

/** @param {PageData} data @returns {Total[]} */
function contentsOf({ servers, currentServer }) {
  const current = servers.find(({ server }) => server === currentServer);
  const values = current?.values ?? {};
  const totals = [
    { label: "Keys", value: count(values["keys"] ?? 0) },
    ...(servers.some(({ role }) => role === "gateway")
      ? []
      : [
          sized("Data", values["live_bytes"], values["quota_bytes"]),
          sized("History", values["history_bytes"], values["history_limit_bytes"]),
          historyReach(values, current?.isHistoryShort === true),
        ]),
  ];
  if ("keys" in values) return totals;
  return totals.map(({ label }) => ({
    label,
    value: "unknown",
    ...(current === undefined && { note: "without a leader" }),
  }));
}

/** @param {string} label @param {number | undefined} used @param {number | undefined} limit @returns {Total} */
function sized(label, used = 0, limit) {
  if (limit === undefined) return { label, value: size(used), note: "no limit" };
  return { label, value: size(used), note: `of ${size(limit)}`, used, limit };
}

/** @param {ServerData["values"]} values @param {boolean} isShort @returns {Total} */
function historyReach(values, isShort) {
  const label = "History reaches back";
  const seconds = values["history_seconds"];
  const limitSeconds = values["history_limit_seconds"];
  const value = seconds === undefined ? "unknown" : span(seconds * 1_000);
  if (limitSeconds === undefined) return { label, value };
  const limit = `of ${span(limitSeconds * 1_000)}`;
  return { label, value, note: isShort ? `${limit}, cut short by the size limit` : limit };
}

/** @param {Total} total */
function total({ label, value, note, failures, used, limit }) {
  const detail = element("dd", {}, element("strong", {}, value));
  if (note !== undefined) detail.append(" ", element("small", {}, note));
  if (failures !== undefined) detail.append(" ", element("small", { class: "failures" }, failures));
  if (used !== undefined && limit !== undefined) detail.append(bar(used, limit, label));
  return [element("div", {}, element("dt", {}, label), detail)];
}

/** What a card shows, without the values that change on every poll. @param {ServerData} server @param {PageData} data */
function cardKey(server, { timeMs }) {
  const { values, revision, startedMs = timeMs, ownMemoryBytes: _, ...rest } = server;
  return [
    rest,
    rest.behind === undefined && revision,
    span(timeMs - startedMs),
    memoryText(server),
    size(values["disk_free_bytes"] ?? 0),
    values["connections"],
    values["certificate_expiry_seconds"],
  ];
}

/** @param {ServerData} server */
function memoryText({ ownMemoryBytes }) {
  return ownMemoryBytes === undefined ? "unknown" : size(ownMemoryBytes);
}

/** @param {ServerData} server */
function logRows({ role, behind, revision }) {
  if (role === "gateway") return [];
  if (behind === undefined)
    return [row("Log", "unknown without a leader"), row("Own revision", String(revision))];
  return [row("Log", behind === 0 ? "up to date" : `${counted(behind, "entry", "entries")} behind`)];
}

/** @param {ServerData} server */
function healthRows({ role, health, isRefusing }) {
  if (isRefusing && health?.state === "fit") return [row("Health", "refusing requests at a limit")];
  if (role === "gateway" || health === undefined) return [];
  const { state, cause } = health;
  return [row("Health", cause === "none" ? state : `${state} (${cause.replaceAll("_", " ")})`)];
}

/** @param {ServerData} server @param {PageData} data */
function card(server, { timeMs }) {
  const { role, address, reason, values, downSinceMs, startedMs, version } = server;
  const head = element(
    "h3",
    {},
    `${capital(nameOf(server.server))} `,
    element("span", { class: `role ${role}` }, role),
  );
  const place = element("p", { class: "address" }, address);
  if (role === "down") {
    const since =
      downSinceMs === undefined
        ? element("p", {}, "Not responding. It is not known since when.")
        : element("p", {}, "Not responding since ", element("time", {}, dateTime(new Date(downSinceMs))));
    return element("li", { class: "down" }, head, place, since, element("p", {}, reason ?? ""));
  }
  const disk = (values["file_bytes"] ?? 0) + (values["disk_free_bytes"] ?? 0);
  const rows = [
    ...logRows(server),
    ...healthRows(server),
    row("Memory", memoryText(server)),
    ...(disk === 0
      ? []
      : [
          row(
            "Disk",
            `${size(values["file_bytes"] ?? 0)} used, ${size(values["disk_free_bytes"] ?? 0)} free`,
          ),
        ]),
    ...(values["connections"] === undefined ? [] : [row("Connections", count(values["connections"]))]),
    ...certificateRows(values["certificate_expiry_seconds"], timeMs),
    row("Version", version ?? "unknown"),
    ...(startedMs === undefined ? [] : [row("Uptime", span(timeMs - startedMs))]),
  ];
  return element("li", {}, head, place, element("dl", {}, ...rows));
}

/** @param {number | undefined} endSeconds  since 1970; undefined without TLS @param {number} nowMs */
function certificateRows(endSeconds, nowMs) {
  if (endSeconds === undefined) return [];
  const end = new Date(endSeconds * 1_000);
  return [
    row("Certificate", `${end.getTime() < nowMs ? "expired" : "expires"} ${end.toISOString().slice(0, 10)}`),
  ];
}

/** @param {string} label @param {string} value */
function row(label, value) {
  return element("div", {}, element("dt", {}, label), element("dd", {}, value));
}

/** @param {PageData["events"][number]} event */
function event({ timeMs, server, severity, text }) {
  const when = element("time", { datetime: new Date(timeMs).toISOString() }, dateTime(new Date(timeMs)));
  const who = element("span", { class: "who" }, nameOf(server));
  return element("li", { class: severity }, when, " ", who, " ", element("span", {}, text));
}

async function fetchAndDraw() {
  const signal = AbortSignal.timeout(ANSWER_MS);
  const response = await fetch(absoluteUrl(`cluster.json?since=${knownMs()}`), { signal });
  draw(await resultOf(response));
}

async function look() {
  try {
    await refresh(fetchAndDraw);
  } catch (error) {
    const isSilent = error instanceof TypeError || error instanceof DOMException;
    const why = isSilent ? "no response" : String(error).replace(/^Error: /, "");
    byId("health").className = "bad";
    for (const id of ["advice", "problems", "warnings"]) clear(id);
    document.title = "✕ Sundial";
    // The server has rejected the certificate, and would log each retry.
    if (error instanceof Refusal && error.code === "DENIED")
      return show("verdict", why, () => [`${sentenceOf(error)} Reload the page to try again.`]);
    const text = `Cannot reach the server of this page: ${why.trim()}.`;
    show("verdict", text, () => [text]);
    show("advice", "lost", () => ["Any other server that runs with --http also shows the cluster."]);
  }
  setTimeout(look, knownMs() === 0 ? FIRST_LOOKS_MS : LOOK_MS);
}

matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawAnew);
new ResizeObserver(resizeCharts).observe(byId("charts"));
void look();
