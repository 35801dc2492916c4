import { areTooOld } from "../../../kv/client/calls/try-failure.ts";
import { KvLostError } from "../../../kv/client/errors.ts";
import type { KvLeaseState, LeaseKeysPage } from "../../../kv/client/locks/leases.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, jsonData } from "../data-text.ts";
import { render } from "../output/output-format.ts";

export async function leaseGrant({ io, options, connect }: CommandContext, ttlMs: number): Promise<void> {
  const lease = await connect().leases.grant(ttlMs, { keepAlive: false });
  const { id } = lease;
  const text = await render(options.output, {
    simple: () => `${id}\n`,
    json: () => ({ id, ttlMs }),
    table: () => ({ titles: ["LEASE", ">TIME"], rows: [[id, secondsText(ttlMs)]] }),
  });
  // Treat a closed output pipe as an error, because a lease is useless to a caller that does not receive its ID.
  io.stdout.requireReader();
  await io.stdout.write(text).catch(async (error: unknown) => {
    await lease.end();
    throw error;
  });
}

export async function leaseRenew(
  { io, options, connect }: CommandContext,
  ids: readonly string[],
  { keep = false }: { readonly keep?: boolean },
): Promise<void> {
  const { leases } = connect();
  const names = ids.map(checkedId);
  const renewed = await Promise.all(names.map((id) => leases.renew(id)));
  const gone = names.filter((_id, at) => renewed[at] === undefined);
  if (gone.length > 0)
    throw new CommandFailure(
      ExitCode.NO,
      `there is no lease ${gone.join(", ")}; it may have expired or been revoked`,
    );
  if (!keep) return;
  const ended = new AbortController();
  const limits = { ...options.limit, signal: ended.signal };
  const lost = names.map(async (id) => {
    const why = await leases.renewUntilGone(id, limits).then(
      () => "it expired or was revoked",
      (error: Error) => error.message,
    );
    return new KvLostError(`the lease ${id} is lost: ${why}`);
  });
  const error = await io.orInterrupted(Promise.race(lost));
  ended.abort();
  if (error !== undefined) throw error;
}

export async function leaseRevoke({ io, options, connect }: CommandContext, id: string): Promise<void> {
  const deleted = await connect().leases.revoke(checkedId(id));
  if (deleted === undefined)
    throw new CommandFailure(ExitCode.NO, `there is no lease ${id}; it may have expired or been revoked`);
  const text = await render(options.output, {
    simple: () => `OK (${deleted} ${deleted === 1 ? "key" : "keys"} deleted)\n`,
    json: () => ({ id, deleted }),
    table: () => ({ titles: ["LEASE", ">DELETED"], rows: [[id, String(deleted)]] }),
  });
  io.stdout.reportWrite();
  await io.stdout.write(text);
}

export async function leaseList({ io, options, connect }: CommandContext): Promise<void> {
  const leases: KvLeaseState[] = [];
  for await (const lease of connect().leases.list()) leases.push(lease);
  const rowOf = ({ id, ttlMs, leftMs, keys }: KvLeaseState): string[] => [
    id,
    secondsText(ttlMs),
    secondsText(leftMs),
    String(keys),
  ];
  const isForEyes = options.output === "simple" && io.stdout.isTerminal;
  const text = await render(isForEyes ? "table" : options.output, {
    simple: () => leases.map((lease) => `${rowOf(lease).join("\t")}\n`).join(""),
    json: () => ({ leases }),
    table: () => ({ titles: ["LEASE", ">TIME", ">LEFT", ">KEYS"], rows: leases.map(rowOf) }),
  });
  await io.stdout.write(text);
}

export async function leaseKeys({ io, options, connect, note }: CommandContext, text: string): Promise<void> {
  const id = checkedId(text);
  const { leases } = connect();
  const pageAt = async (from?: Buffer): Promise<LeaseKeysPage> => {
    const page = await leases.keysPage(id, from).catch(explainOldServer);
    if (page !== undefined) return page;
    throw new CommandFailure(ExitCode.NO, `there is no lease ${id}; it may have expired or been revoked`);
  };
  let page = await pageAt();
  const keys = [...page.keys];
  while (page.next !== undefined) {
    page = await pageAt(page.next);
    keys.push(...page.keys);
  }
  const { state, hidden } = page;
  const names = (): string[] => keys.map((key) => formatData(key, options.hex));
  const listing = await render(options.output, {
    simple: () =>
      names()
        .map((name) => `${name}\n`)
        .join(""),
    json: () => ({ ...state, hidden, entries: keys.map((key) => jsonData("key", key, options.hex)) }),
    table: () => ({ titles: ["KEY"], rows: names().map((name) => [name]) }),
  });
  await io.stdout.write(listing);
  if (hidden > 0)
    await note(`the lease also has ${hidden} ${hidden === 1 ? "key" : "keys"} that you may not read`);
}

function explainOldServer(error: unknown): never {
  if (!areTooOld(error)) throw error;
  throw new CommandFailure(
    ExitCode.REFUSED,
    "the servers are too old to list the keys of a lease; upgrade them to release 2.0",
  );
}

function checkedId(id: string): string {
  if (/^[0-9a-f]{16}$/i.test(id)) return id.toLowerCase();
  throw new CommandFailure(
    ExitCode.USAGE,
    `"${id}" is not a lease id: expected 16 hex digits, as printed by lease grant`,
  );
}

function secondsText(ms: number): string {
  return `${Math.round(ms / 100) / 10}s`;
}
