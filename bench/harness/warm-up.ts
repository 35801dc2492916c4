/** A new server suspects nobody early for five seconds, so a measurement of elections must start later. */
export const WARM_UP_MS = 6_000;
