export { DURATION_UNITS, parseDuration } from "../../page/duration.js";
