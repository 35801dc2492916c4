/** Numbers and times as people say them. */

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const brief = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

/** @param {number} value */
export function count(value) {
  return value < 10 ? short.format(value) : whole.format(value);
}

/** For example "1 key" or "1,200 keys". @param {number} value @param {string} singular */
export function counted(value, singular, plural = `${singular}s`) {
  return `${count(value)} ${value === 1 ? singular : plural}`;
}

/** For the scale of a chart. @param {number} value */
export function scale(value) {
  return brief.format(value);
}

/** All sizes on the page use binary units, as the quota and the other limits do. @param {number} bytes */
export function size(bytes) {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${short.format(bytes / 1024 ** power)} ${UNITS[power]}`;
}

/** @param {number} ms */
export function time(ms) {
  return ms < 1_000 ? `${short.format(ms)} ms` : `${short.format(ms / 1_000)} s`;
}

/** How long ago, or for how long, in up to two units, such as "1 min 50 s". @param {number} ms */
export function span(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1_000));
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  const rest = (/** @type {number} */ amount, /** @type {string} */ unit) =>
    amount === 0 ? "" : ` ${amount} ${unit}`;
  if (minutes < 1) return `${seconds} s`;
  if (hours < 1) return `${minutes} min${rest(seconds % 60, "s")}`;
  if (hours < 48) return `${hours} h${rest(minutes % 60, "min")}`;
  return `${Math.floor(hours / 24)} days${rest(hours % 24, "h")}`;
}

/**
 * A time as `kv_client log` prints it, such as "2026-12-28T09:00:00.250+01:00". The offset and the milliseconds let it
 * name the same change wherever it is pasted.
 * @param {Date} date
 */
export function dateTime(date) {
  const offsetMs = Math.round(-date.getTimezoneOffset()) * 60_000;
  const local = new Date(date.getTime() + offsetMs).toISOString();
  const hoursAndMinutes = new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return offsetMs === 0 ? local : local.replace("Z", `${offsetMs < 0 ? "-" : "+"}${hoursAndMinutes}`);
}

/** Converts a time such as "8:18pm" to the 24-hour clock. @param {string} text */
function in24Hours(text) {
  return text.replace(
    /(?<![\d:])(1[0-2]|0?[1-9])((?::\d\d){0,2})\s*([ap])\.?m\.?$/i,
    (_all, hour, rest, half) => `${(hour % 12) + (/p/i.test(half) ? 12 : 0)}${rest || ":00"}`,
  );
}

/** Adds the browser's offset from UTC to a date or a time of day that has none. Other text is unchanged. @param {string} typed */
export function withOffset(typed) {
  const text = in24Hours(typed);
  const [, date, clock] = /^(\d{4}-\d\d-\d\d)?[T ]*(\d\d?:\d\d)?(?::\d\d(?:[.,]\d+)?)?$/i.exec(text) ?? [];
  if (date === undefined && clock === undefined) return text;
  const now = new Date();
  const local = new Date(`${date ?? dateTime(now).slice(0, 10)}T${(clock ?? "00:00").padStart(5, "0")}`);
  // The server explains what is wrong with an invalid time.
  const moment = Number.isNaN(local.getTime()) ? now : local;
  return `${text} ${dateTime(moment).replace(/^.*\.\d{3}/, "")}`;
}

/** A gateway to etcd has no id. @param {number | string} server */
export function nameOf(server) {
  return Number(server) === 0 ? "gateway" : `server ${server}`;
}

/** @param {string} text */
export function capital(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
