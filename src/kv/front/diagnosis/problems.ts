import type { ServerReport } from "../../client/admin/server-report.ts";
import { isCertificateProblem } from "../../client/calls/try-failure.ts";
import { isRevokedError } from "../../platform/liveness/failure-reason.ts";

/** A problem in a cluster, with advice on fixing it. */
export interface Problem {
  /** The id of the affected server, or 0 if the problem concerns the whole cluster. */
  readonly server: number;
  readonly text: string;
  readonly advice: string;
  /** True if the problem affects clients' requests. */
  readonly isSerious: boolean;
}

/** A human-readable assessment of a cluster's health. */
export interface Diagnosis {
  /** The problems, with the most serious first. */
  readonly problems: readonly Problem[];
  /** A summary: either that the cluster is healthy, or its worst problem and the fix. */
  readonly sentence: string;
}

export const CHECK_CERTIFICATES = 'see "When a connection is refused" in docs/operations/security.md';

/** Whether a server gave no report because a certificate is missing or was rejected. */
export function isCertificateFailure(report: ServerReport): boolean {
  return !report.up && (isRevokedError(report.error.cause) || isCertificateProblem(report.error));
}

export function concluded(problems: readonly Problem[], allIsWell: () => string): Diagnosis {
  const sorted = [...problems.filter(isSerious), ...problems.filter((problem) => !isSerious(problem))];
  return { problems: sorted, sentence: sorted.length === 0 ? allIsWell() : wrong(sorted) };
}

const isSerious = (problem: Problem): boolean => problem.isSerious;

function wrong([worst, ...others]: readonly Problem[]): string {
  const more = others.length === 0 ? "" : ` (and ${counted(others.length, "other problem")})`;
  const { text, advice } = worst!;
  return `${text[0]!.toUpperCase()}${text.slice(1)}; ${advice}${more}.`;
}

export function serious(server: number, text: string, advice: string): Problem {
  return { server, text, advice, isSerious: true };
}

export function minor(server: number, text: string, advice: string): Problem {
  return { server, text, advice, isSerious: false };
}

function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? "" : "s"}`;
}
