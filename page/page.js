import { absoluteUrl, Refusal, resultOf, sentenceOf } from "./api.js";
import { drawAnew, drawCharts, knownMs, resizeCharts } from "./charts.js";
import { refreshClients } from "./clients.js";
import { bar, byId, element, show } from "./elements.js";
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
  const { problems, sentence, servers, events } = data;
  const state =
    problems.length === 0 ? "well" : problems.some(({ isSerious }) => isSerious) ? "bad" : "worry";
  byId("health").className = state;
  document.title = `${{ well: "✓", worry: "!", bad: "✕" }[state]} Sundial`;
  show("asked", data.self, () => [`Reported by ${data.self === 0 ? "this gateway" : nameOf(data.self)}`]);
  // The server's sentence describes the first problem.
  const verdict = {
    well: healthySummary(servers),
    worry: `${sentence} The cluster still serves reads and writes.`,
    bad: sentence,
  }[state];
  show("verdict", verdict, () => [verdict]);
  show("problems", problems.slice(1), () =>
    problems.slice(1).map(({ text, advice }) => element("li", {}, `${capital(text)}; ${advice}.`)),
  );
  show("totals", totalsOf(data), () => totalsOf(data).flatMap(total));
  show("servers", servers.map(cardKey), () => servers.map((server) => card(server, data)));
  show("events", events, () => events.map(event));
  drawResources(data);
  drawCharts(data);
  void refreshClients(data.mayListClients === true);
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

/** @typedef {{ label: string, value: string, note?: string, used?: number, limit?: number }} Total */

/** @param {PageData} data @returns {Total[]} */
function totalsOf({ charts, servers }) {
  const now = (/** @type {keyof PageData["charts"]} */ figure) =>
    Object.values(charts[figure]).map((values) => values.at(-1) ?? null);
  const sum = (/** @type {(number | null)[]} */ values) =>
    values.reduce((/** @type {number} */ all, one) => all + (one ?? 0), 0);
  const most = (/** @type {(number | null)[]} */ values) => Math.max(...values.map((one) => one ?? 0), 0);
  const leader = servers.find(({ role }) => role === "leader") ?? servers.find(({ role }) => role !== "down");
  const values = leader?.values ?? {};
  if (Object.values(charts.writes).some((one) => one.length > 0)) {
    rates = { writes: sum(now("writes")), reads: sum(now("reads")), writeMs: most(now("writeMs")) };
  }
  return [
    { label: "Writes per second", value: rates === undefined ? "–" : count(rates.writes) },
    { label: "Reads per second", value: rates === undefined ? "–" : count(rates.reads) },
    {
      label: "Write latency",
      value: rates === undefined || rates.writeMs === 0 ? "–" : time(rates.writeMs),
      note: "99th percentile",
    },
    { label: "Keys", value: count(values["keys"] ?? 0) },
    ...(leader?.role === "gateway"
      ? []
      : [
          sized("Data", values["live_bytes"], values["quota_bytes"]),
          sized("History", values["history_bytes"], values["history_limit_bytes"]),
          historyReach(values, leader?.isHistoryShort === true),
        ]),
  ];
}

/** From the latest sample. @type {{ writes: number, reads: number, writeMs: number } | undefined} */
let rates;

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
function total({ label, value, note, used, limit }) {
  const detail = element("dd", {}, element("strong", {}, value));
  if (note !== undefined) detail.append(" ", element("small", {}, note));
  if (used !== undefined && limit !== undefined) detail.append(bar(used, limit, label));
  return [element("div", {}, element("dt", {}, label), detail)];
}

/** What a card shows, without the values that change on every poll. @param {ServerData} server */
function cardKey(server) {
  const { values, revision: _, startedMs: __, ownMemoryBytes: ___, ...rest } = server;
  return [
    rest,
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
function healthRows({ role, health, isRefusing }) {
  if (isRefusing && health?.state === "fit") return [row("Health", "refusing requests at a limit")];
  if (role === "gateway" || health === undefined) return [];
  const { state, cause } = health;
  return [row("Health", cause === "none" ? state : `${state} (${cause.replaceAll("_", " ")})`)];
}

/** @param {ServerData} server @param {PageData} data */
function card(server, { timeMs }) {
  const { role, address, reason, values, behind = 0, startedMs, version } = server;
  const head = element(
    "h3",
    {},
    `${capital(nameOf(server.server))} `,
    element("span", { class: `role ${role}` }, role),
  );
  const place = element("p", { class: "address" }, address);
  if (role === "down") {
    const since = element(
      "p",
      {},
      `Not responding since ${dateTime(new Date(server.downSinceMs ?? timeMs))}`,
    );
    return element("li", { class: "down" }, head, place, since, element("p", {}, reason ?? ""));
  }
  const disk = (values["file_bytes"] ?? 0) + (values["disk_free_bytes"] ?? 0);
  const rows = [
    ...(role === "gateway"
      ? []
      : [row("Log", behind === 0 ? "up to date" : `${counted(behind, "entry", "entries")} behind`)]),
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

async function look() {
  try {
    const signal = AbortSignal.timeout(ANSWER_MS);
    const response = await fetch(absoluteUrl(`cluster.json?since=${knownMs()}`), { signal });
    draw(await resultOf(response));
    document.body.classList.remove("lost");
  } catch (error) {
    const isSilent = error instanceof TypeError || error instanceof DOMException;
    const why = isSilent ? "no response" : String(error).replace(/^Error: /, "");
    byId("health").className = "bad";
    document.body.classList.add("lost");
    document.title = "✕ Sundial";
    // The server has rejected the certificate, and would log each retry.
    if (error instanceof Refusal && error.code === "DENIED")
      return show("verdict", why, () => [`${sentenceOf(error)} Reload the page to try again.`]);
    const text = `Cannot reach the server of this page: ${why.trim()}. The last known state is shown below. Any other server that runs with --http also shows the cluster.`;
    show("verdict", text, () => [text]);
  }
  setTimeout(look, knownMs() === 0 ? FIRST_LOOKS_MS : LOOK_MS);
}

matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawAnew);
new ResizeObserver(resizeCharts).observe(byId("charts"));
void look();
