import { byId, element } from "./elements.js";
import { nameOf, scale, time } from "./words.js";

/** @typedef {import("../src/kv/front/monitor/page-data.ts").PageData} PageData */
/** @typedef {keyof PageData["charts"]} Figure */

/**
 * @typedef {object} Chart
 * @property {Figure} figure  drawn as a line for each server
 * @property {Figure} [failures]  drawn as one further line, for all servers together
 * @property {string} title
 * @property {(value: number) => string} format
 * @property {number} top  the minimum height of the scale
 */

/** @type {readonly Chart[]} */
const CHARTS = [
  { figure: "writes", failures: "failedWrites", title: "Writes per second", format: scale, top: 1 },
  { figure: "reads", failures: "failedReads", title: "Reads per second", format: scale, top: 1 },
  { figure: "writeMs", title: "Write latency, p99", format: time, top: 10 },
  { figure: "readMs", title: "Read latency, p99", format: time, top: 10 },
  { figure: "syncMs", title: "Disk sync latency, p99", format: time, top: 10 },
  {
    figure: "busy",
    title: "Main thread utilization",
    format: (value) => `${Math.round(value * 100)}%`,
    top: 0.5,
  },
];

const HOUR_MS = 3_600_000;
const HEIGHT = 170;
/** So that lines differ without their colours. */
const DASHES = [[], [8, 4], [2, 3], [12, 3, 2, 3], [4, 4]];

const LEGEND_DASHES = ["solid", "dashed", "dotted", "dashed", "dashed"];

/** @type {Pick<PageData, "times" | "charts"> | undefined} */
let past;
/** @type {{ plot: import("uplot"), chart: Chart }[]} */
let plots = [];
let drawnFor = "";

/** The time of the page's latest sample; 0 if it has none. */
export function knownMs() {
  return past?.times.at(-1) ?? 0;
}

/** Adds what is new, and draws. @param {PageData} data */
export function drawCharts(data) {
  const ids = [...new Set([...idsOf(past), ...idsOf(data)])].sort((a, b) => Number(a) - Number(b));
  past = joined(past, data, ids);
  if (past.times.length < 2) return;
  if (drawnFor !== ids.join()) {
    drawnFor = ids.join();
    drawAnew();
  } else for (const { plot, chart } of plots) plot.setData(valuesOf(chart));
}

/** Rebuilds the charts after the colours or the servers have changed. */
export function drawAnew() {
  if (past === undefined || drawnFor === "") return;
  for (const { plot } of plots) plot.destroy();
  const ids = drawnFor.split(",");
  const places = CHARTS.map(({ title }) => element("figure", { tabindex: "0", "aria-label": title }));
  byId("charts").replaceChildren(...places);
  plots = CHARTS.map((chart, i) => {
    const place = /** @type {HTMLElement} */ (places[i]);
    place.append(element("figcaption", {}, chart.title));
    const plot = new /** @type {any} */ (globalThis).uPlot(
      optionsOf(ids, chart, place),
      valuesOf(chart),
      place,
    );
    place.addEventListener("keydown", (event) => moveCursor(event, plot));
    return { plot, chart };
  });
}

export function resizeCharts() {
  for (const { plot } of plots) {
    const place = /** @type {HTMLElement} */ (plot.root.parentElement);
    if (plot.width !== widthOf(place)) plot.setSize({ width: widthOf(place), height: HEIGHT });
  }
}

/** The arrow keys do what the mouse does. @param {KeyboardEvent} event @param {import("uplot")} plot */
function moveCursor(event, plot) {
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  const times = /** @type {number[]} */ (plot.data[0]);
  if (step === undefined || times.length === 0) return;
  event.preventDefault();
  const at = plot.cursor.idx ?? times.length - 1;
  const next = Math.max(0, Math.min(times.length - 1, at + step));
  plot.setCursor({ left: plot.valToPos(/** @type {number} */ (times[next]), "x"), top: 10 });
}

/** @param {Pick<PageData, "charts"> | undefined} data */
function idsOf(data) {
  return data === undefined ? [] : Object.keys(data.charts.writes);
}

/**
 * @param {Pick<PageData, "times" | "charts"> | undefined} before
 * @param {PageData} more
 * @param {readonly string[]} ids
 * @returns {Pick<PageData, "times" | "charts">}
 */
function joined(before, more, ids) {
  const all = [...(before?.times ?? []), ...more.times];
  const first = all.findIndex((ms) => ms > more.timeMs - HOUR_MS);
  const values = (/** @type {Figure} */ figure, /** @type {string} */ id) => {
    const earlier = before?.charts[figure]?.[id] ?? (before?.times ?? []).map(() => null);
    const later = more.charts[figure][id] ?? more.times.map(() => null);
    return [...earlier, ...later].slice(Math.max(0, first));
  };
  const figures = /** @type {Figure[]} */ (Object.keys(more.charts));
  const charts = figures.map((figure) => [
    figure,
    Object.fromEntries(ids.map((id) => [id, values(figure, id)])),
  ]);
  return { times: all.slice(Math.max(0, first)), charts: Object.fromEntries(charts) };
}

/** @param {Chart} chart */
function valuesOf({ figure, failures }) {
  const { times, charts } = /** @type {NonNullable<typeof past>} */ (past);
  return /** @type {any} */ ([
    times.map((ms) => ms / 1_000),
    ...drawnFor.split(",").map((id) => charts[figure][id]),
    ...(failures === undefined ? [] : [times.map((_, at) => failuresAt(charts[failures], at))]),
  ]);
}

/** Returns null if nothing failed, so that a healthy chart has no red line. @param {PageData["charts"][Figure]} byServer @param {number} at */
function failuresAt(byServer, at) {
  return Object.values(byServer ?? {}).reduce((all, values) => all + (values[at] ?? 0), 0) || null;
}

/** @param {HTMLElement} place */
function widthOf(place) {
  const { paddingLeft, paddingRight } = getComputedStyle(place);
  return Math.floor(place.clientWidth - Number.parseFloat(paddingLeft) - Number.parseFloat(paddingRight));
}

/**
 * @param {readonly string[]} ids
 * @param {Chart} chart
 * @param {HTMLElement} place
 * @returns {import("uplot").Options}
 */
function optionsOf(ids, { failures, format, top }, place) {
  const styles = getComputedStyle(document.documentElement);
  const colour = (/** @type {string} */ name) => styles.getPropertyValue(name).trim();
  const axis = {
    stroke: colour("--faint"),
    grid: { stroke: colour("--line"), width: 1 },
    ticks: { stroke: colour("--line"), width: 1 },
    font: "11px system-ui, sans-serif",
  };
  const lines = ids.map((id, i) => ({
    label: nameOf(id),
    stroke: colour(`--server-${i % DASHES.length}`),
    width: 1.75,
    dash: DASHES[i % DASHES.length] ?? [],
  }));
  const failed = { label: "failed", stroke: colour("--failed"), fill: colour("--failed-area"), width: 2.5 };
  return {
    width: widthOf(place),
    height: HEIGHT,
    legend: {
      markers: {
        width: 2,
        dash: (_plot, i) => (i <= ids.length && LEGEND_DASHES[(i - 1) % DASHES.length]) || "solid",
      },
    },
    cursor: { sync: { key: "sundial" }, points: { size: 7 }, drag: { x: false, y: false } },
    scales: { y: { range: (_plot, _least, most) => [0, Math.max(most ?? 0, top) * 1.05] } },
    axes: [
      {
        ...axis,
        space: 70,
        values: (_plot, seconds, _axis, _space, step) => seconds.map((at) => moment(at, step)),
      },
      { ...axis, size: 62, space: 34, values: (_plot, values) => values.map(format) },
    ],
    series: [
      { label: "Time", value: (_plot, seconds) => (seconds === null ? "now" : moment(seconds, 1)) },
      ...[...lines, ...(failures === undefined ? [] : [failed])].map((line, i) => ({
        ...line,
        points: { show: false, size: 5, filter: alone },
        value: (/** @type {import("uplot")} */ plot, /** @type {number | null} */ value) =>
          value === null ? latest(plot, i + 1, format) : format(value),
      })),
    ],
  };
}

/** Values that no line reaches, as there are none before or after them. @returns {number[]} */
function alone(/** @type {import("uplot")} */ plot, /** @type {number} */ series) {
  const values = plot.data[series] ?? [];
  const isThere = (/** @type {number} */ at) => typeof values[at] === "number";
  return Array.from(values.keys()).filter((at) => isThere(at) && !isThere(at - 1) && !isThere(at + 1));
}

/** What the legend shows while the cursor is outside the chart. */
function latest(
  /** @type {import("uplot")} */ plot,
  /** @type {number} */ series,
  /** @type {(v: number) => string} */ format,
) {
  const value = plot.data?.[series]?.at(-1);
  return plot.cursor?.idx === null || plot.cursor?.idx === undefined
    ? value === null || value === undefined
      ? "–"
      : format(value)
    : "–";
}

/** @param {number} seconds @param {number} step  between two of them */
function moment(seconds, step) {
  const timeStyle = step < 60 ? "medium" : "short";
  return new Date(seconds * 1_000).toLocaleTimeString([], { timeStyle, hourCycle: "h23" });
}
