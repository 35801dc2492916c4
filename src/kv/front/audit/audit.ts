/** This folder writes the audit log. Start reading at `Audit.begin`, which sees each call. */

import { CallRefusal } from "../../../oncrpc/dispatch/call-refusal.ts";
import type { CallContext } from "../../../oncrpc/procedure.ts";
import { decodeXdr } from "../../../xdr/codec.ts";
import type { ExpiredLeases } from "../../events/events.ts";
import { KV_LEASE_REVOKE, KvEventKind, type KvHeader, KvStatus } from "../../gen/kv.ts";
import { BY_COMMON_NAME, identityOf, type Naming } from "../../platform/certs/identity.ts";
import { Deadline } from "../../platform/deadline.ts";
import { processClock } from "../../platform/process-clock.ts";
import { sleep } from "../../platform/sleep.ts";
import type { Touched } from "../../protocol/procedure-row.ts";
import { isWrite, type KvName, PROCEDURES } from "../../protocol/procedures.ts";
import { spanText } from "../../protocol/span-text.ts";
import type { ClientPort } from "../client-port.ts";
import type { CallEnd, Guard } from "../guard.ts";
import type { HttpDenial } from "../http/server.ts";
import {
  changeOf,
  deletionFields,
  EFFECT_FIELDS,
  type EffectFields,
  type Fields,
  leasesOf,
  REQUEST_FIELDS,
} from "./audit-details.ts";
import { AuditFile } from "./audit-file.ts";

/** How long a stopping server waits for pending audit log lines to be written. */
const CLOSING_MS = 1_000;
const CLOSING_POLL_MS = 5;
const STATUS_NAMES = new Map(
  Object.entries(KvStatus).map(([name, status]) => [status, name.slice("KV_".length)]),
);

interface Answer {
  readonly header: KvHeader;
  readonly result: { readonly ok?: { readonly revision?: number } };
}

/**
 * Writes a line of JSON for each write, change of the cluster, snapshot and denied call, and for leases that expire:
 * who called, and what was done. Values are never logged.
 */
export class Audit implements Guard {
  /** Finds the keys that a call has deleted without naming them. */
  port: Pick<ClientPort, "changesIn"> | undefined;
  private naming: Naming = BY_COMMON_NAME;
  private readonly file: AuditFile;
  /** The audit log lines that are held back until their changed keys have been looked up. */
  private readonly unfinished = new Set<Fields>();

  /**
   * @param onProblem  called when lines cannot be written; the server continues
   * @param onDropped  called for each line that does not fit in the buffer
   * @throws the system's error when the file cannot be opened
   */
  constructor(path: string, onProblem: (problem: string) => void, onDropped?: () => void) {
    this.file = new AuditFile(path, onProblem, onDropped);
    process.on("exit", () => {
      for (const line of this.unfinished) this.file.add(JSON.stringify({ ...line, changes: null }));
      this.file.finish();
    });
  }

  /** Connects the log to the server, which starts after it. */
  attach(port: ClientPort): void {
    this.port = port;
    this.naming = port;
  }

  begin(name: KvName, touched: Touched, context: CallContext, args: unknown): CallEnd {
    const time = new Date().toISOString();
    const { call, route } = PROCEDURES[name];
    const isNoted =
      isWrite(name) || name === "snapshotOpen" || (touched.cluster === true && route === "leader");
    return (status, outcome) => {
      const isDenied = outcome instanceof CallRefusal && "authStat" in outcome.refusedWith;
      if (!isNoted && !isDenied) return;
      const answer = status === KvStatus.KV_OK ? answerIn(name, outcome) : undefined;
      const mayBeApplied = status === KvStatus.KV_UNCERTAIN || (status === undefined && !isDenied);
      const effectsOf = isWrite(name) ? EFFECT_FIELDS[name] : null;
      this.write({
        time,
        ...this.callerOf(context),
        procedure: call.name,
        ...aboutOf(touched),
        ...REQUEST_FIELDS[name]?.(args as never),
        outcome: isDenied ? "DENIED" : (STATUS_NAMES.get(status!) ?? "FAILED"),
        revision: answer?.result.ok?.revision,
        ...(mayBeApplied && effectsOf !== null && { changes: null }),
        ...(answer && effectsOf?.(args as never, answer.result.ok as never, answer.header)),
      });
    };
  }

  deniedOverHttp({ request, reason, ...caller }: HttpDenial): void {
    const time = new Date().toISOString();
    this.write({ time, ...this.callerOf(caller), procedure: "HTTP", request, outcome: "DENIED", reason });
  }

  /** Logs the expired leases that this server has revoked as the leader. */
  expired({ leases, deleted, revision }: ExpiredLeases): void {
    const line = {
      time: new Date().toISOString(),
      user: null,
      address: null,
      procedure: KV_LEASE_REVOKE.name,
    };
    const done = deleted === 0 ? { changes: [] } : deletionFields(revision, deleted);
    this.write({ ...line, ...leasesOf(leases), expired: true, outcome: "OK", ...done });
  }

  /** Resolves when all lines are written, or after a second. */
  async close(): Promise<void> {
    const deadline = new Deadline(processClock, CLOSING_MS);
    while ((this.unfinished.size > 0 || !this.file.isFlushed) && !deadline.hasPassed)
      await sleep(processClock, CLOSING_POLL_MS);
  }

  private callerOf({ tls, peer: address }: Pick<CallContext, "tls" | "peer">): Fields {
    const certificate = tls?.peerCertificate;
    if (certificate === undefined) return { user: null, address };
    const identity = identityOf(certificate, this.naming);
    const names =
      identity.user === undefined ? { user: null } : { user: identity.user, groups: identity.groups };
    return { ...names, serial: certificate.serialNumber, address };
  }

  private write({ unknown, ...line }: EffectFields): void {
    if (unknown === undefined) this.file.add(JSON.stringify(line));
    else void this.writeWithKeys(line, unknown);
  }

  private async writeWithKeys(
    line: Fields,
    { first, last, count }: NonNullable<EffectFields["unknown"]>,
  ): Promise<void> {
    this.unfinished.add(line);
    const events = await this.port?.changesIn(first, last).catch(() => undefined);
    const areAll = events !== undefined && events.length === (count ?? events.length);
    const changes = events?.map(({ kind, pair }) =>
      changeOf(kind === KvEventKind.KV_EVENT_PUT ? "put" : "delete", pair.key),
    );
    this.unfinished.delete(line);
    this.file.add(JSON.stringify({ ...line, changes: areAll ? changes : null }));
  }
}

function answerIn(name: KvName, answer: unknown): Answer {
  return (
    answer instanceof Uint8Array ? decodeXdr<unknown>(PROCEDURES[name].call.result, answer) : answer
  ) as Answer;
}

function aboutOf({ reads = [], writes = [] }: Touched): Fields {
  return {
    ...(reads.length > 0 && { reads: reads.map(spanText) }),
    ...(writes.length > 0 && { writes: writes.map(spanText) }),
  };
}
