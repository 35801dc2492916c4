import type { FaultKind } from "./fault.ts";

export const KILL: FaultKind = {
  name: "kill -9",
  target: "free",
  async strike({ victim }) {
    await victim.kill("SIGKILL");
    return async () => {
      victim.start();
      return true;
    };
  },
};

/** For longer than an election takes: it comes back into another term, and does not know. */
export const PAUSE: FaultKind = {
  name: "SIGSTOP",
  target: "free",
  async strike({ victim }) {
    victim.signal("SIGSTOP");
    return async () => {
      victim.signal("SIGCONT");
      return true;
    };
  },
};

const HOUR_S = 3600;

/** The time of day is set forward or back, by up to a year, and right again later. */
export const CLOCK_JUMP: FaultKind = {
  name: "clock jump",
  needs: "tampering",
  target: "any",
  async strike({ victims, victim, random }) {
    const tampering = victims.tamperingOf(victim);
    const hours = Math.ceil((365 * 24) ** random());
    tampering.clockOffsetS = (random() < 0.5 ? -1 : 1) * hours * HOUR_S;
    return async () => {
      tampering.clockOffsetS = 0;
      return true;
    };
  },
};
