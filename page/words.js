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

/** How long ago, or for how long. @param {number} ms */
export function span(ms) {
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 1) return `${Math.max(0, Math.floor(ms / 1_000))} s`;
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} days`;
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

/** A gateway to etcd has no id. @param {number | string} server */
export function nameOf(server) {
  return Number(server) === 0 ? "gateway" : `server ${server}`;
}

/** @param {string} text */
export function capital(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
