/** Groups the failures of pjdfstest by cause. docs/reference/nfs.md lists the causes. */
import type { Setup } from "../exports.ts";

interface Limitation {
  readonly cause: string;
  readonly tests: RegExp;
  /** Default: all setups. */
  readonly setups?: RegExp;
  /** A pattern that the test's error message must match. */
  readonly message?: RegExp;
}

const LIMITATIONS: readonly Limitation[] = [
  { cause: "long paths", tests: /enametoolong_path$/, setups: /plain|overlay/ },
  {
    cause: "special files",
    tests: /^(mkfifo|mknod)::|::(block|char|fifo|socket)(_|$)/,
    message: /EPERM|is_ok/,
  },
  { cause: "removing an open file", tests: /^unlink::open_file_not_freed$/ },
  { cause: "range of times", tests: /^utimensat::y2038$/ },
  { cause: "precision of times", tests: /^utimensat::utime_omit$/, setups: /plain|overlay/ },
  {
    cause: "chown without root",
    tests: /::(uid_gid_eq_euid_egid|clear_isgid_bit|share_metadata::regular)$/,
    setups: /(plain|overlay)-user/,
    message: /EPERM/,
  },
  { cause: "large holes in memfs", tests: /^open::interact_2gb$/, setups: /memfs/ },
];

/** Summarises the output of a run. It has passed if it is complete, and a limitation explains every failure. */
export function judgePjdfstest(output: string, setup: Setup): { hasPassed: boolean; report: string } {
  const counts = new Map<string, number>();
  const unexplained: string[] = [];
  const failures = [...output.matchAll(/^(\S+) +FAILED\n(.*(?:\n\s.*)*)/gm)];
  for (const [text, name, error] of failures) {
    const limitation = LIMITATIONS.find(
      ({ tests, setups, message }) =>
        tests.test(name!) && (setups?.test(setup) ?? true) && (message?.test(error!) ?? true),
    );
    if (limitation === undefined) unexplained.push(text);
    else counts.set(limitation.cause, (counts.get(limitation.cause) ?? 0) + 1);
  }
  const summary = /^Summary: (\d+) failed.*/m.exec(output);
  const groups = [...counts].map(([cause, count]) => `  ${cause}: ${count}`);
  return {
    hasPassed: Number(summary?.[1]) === failures.length && unexplained.length === 0,
    report: [summary?.[0] ?? output, ...groups, ...unexplained].join("\n"),
  };
}
