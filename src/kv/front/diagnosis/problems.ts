import type { ServerReport } from "../../client/admin/server-report.ts";
import { isOfCertificates, isOfRevoked } from "../../client/calls/try-failure.ts";

/** Something that is not as it should be, and what to do about it. */
export interface Problem {
  /** Whose it is; 0: that of the whole cluster. */
  readonly server: number;
  readonly text: string;
  readonly advice: string;
  /** Clients notice it: some of what they ask for is not done. */
  readonly isSerious: boolean;
}

/** How a cluster is, in words for people. */
export interface Diagnosis {
  /** The worst comes first. */
  readonly problems: readonly Problem[];
  /** All of it: healthy, or what is wrong and what to do. */
  readonly sentence: string;
}

export const CHECK_CERTIFICATES = 'see "When a connection is refused" in docs/security.md';

/** Whether a server gave no report because a certificate is missing or was rejected. */
export function isCertificateFailure(report: ServerReport): boolean {
  return !report.up && (isOfRevoked(report.error.cause) || isOfCertificates(report.error));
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
