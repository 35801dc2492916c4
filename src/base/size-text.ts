const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/**
 * Formats a byte count with up to three significant digits, such as `1.5 GiB`.
 * @param gap  the separator between the number and the unit
 */
export function sizeText(bytes: number, gap: string = " "): string {
  let value = bytes;
  let unit = 0;
  while (value >= 999.5 && unit < UNITS.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${unit === 0 ? value : Number(value.toPrecision(3))}${gap}${UNITS[unit]}`;
}
