import { holderOf } from "../../kv/certs/certificate.ts";
import type { Guard } from "../../kv/front/guard.ts";
import { type KvRight, KvStatus, kvChangeAccessArgsCodec } from "../../kv/gen/kv.ts";
import { isWrite, PROCEDURES, type Touched } from "../../kv/procedures.ts";
import { rightText } from "../../kv/right-text.ts";
import { spanText } from "../../kv/span-text.ts";
import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import type { CallContext } from "../../oncrpc/procedure.ts";
import { decodeXdr } from "../../xdr/index.ts";
import { AuditFile } from "./audit-file.ts";

/**
 * Writes a line of JSON for each write, cluster change and denied call: the caller, and what the call
 * touched. Values are never logged.
 *
 * @param onProblem  told when lines cannot be written; the server goes on
 * @throws the system's error when the file cannot be opened
 */
export function auditTo(path: string, onProblem: (problem: string) => void): Guard {
  const file = new AuditFile(path, (problem) => onProblem(`--audit=${path} cannot be written: ${problem}`));
  process.on("exit", () => file.finish());
  return {
    begin(name, touched, context) {
      const time = new Date().toISOString();
      const rights = name === "changeAccess" ? rightsIn(context.argBytes) : {};
      return (status, outcome) => {
        const isDenied = outcome instanceof CallRefusal && "authStat" in outcome.refusedWith;
        const isChange = isWrite(name) || (touched.cluster === true && PROCEDURES[name].route === "leader");
        if (!isChange && !isDenied) return;
        const revision = isDenied ? undefined : revisionOf(name, outcome);
        const line = {
          time,
          ...callerOf(context),
          procedure: PROCEDURES[name].call.name,
          ...aboutOf(touched),
          ...rights,
        };
        file.add(JSON.stringify({ ...line, outcome: isDenied ? "DENIED" : nameOf(status), revision }));
      };
    },
  };
}

function callerOf({ tls, peer }: CallContext): {
  user: string | null;
  groups?: readonly string[];
  address: string;
} {
  const certificate = tls?.peerCertificate;
  const holder = certificate && holderOf(certificate);
  return holder === undefined ? { user: null, address: peer } : { ...holder, address: peer };
}

function aboutOf({ reads = [], writes = [] }: Touched): { reads?: string[]; writes?: string[] } {
  return {
    ...(reads.length > 0 && { reads: reads.map(spanText) }),
    ...(writes.length > 0 && { writes: writes.map(spanText) }),
  };
}

/** The rights that a call grants and revokes. */
function rightsIn(argBytes: Uint8Array): { granted: string[]; revoked: string[] } {
  const { granted, revoked } = decodeXdr(kvChangeAccessArgsCodec, argBytes);
  const textOf = (right: KvRight): string =>
    `${right.who} ${right.denied ? "may not" : "may"} ${rightText(right)}`;
  return { granted: granted.map(textOf), revoked: revoked.map(textOf) };
}

function nameOf(status: KvStatus | undefined): string {
  const names = Object.keys(KvStatus) as (keyof typeof KvStatus)[];
  return names.find((name) => KvStatus[name] === status)?.slice("KV_".length) ?? "FAILED";
}

/** Which revision a write has made; undefined: none. */
function revisionOf(name: keyof typeof PROCEDURES, answer: unknown): number | undefined {
  const { result: codec } = PROCEDURES[name].call;
  const res = answer instanceof Uint8Array ? decodeXdr<unknown>(codec as never, answer) : answer;
  return (res as { result?: { ok?: { revision?: number } } } | undefined)?.result?.ok?.revision;
}
