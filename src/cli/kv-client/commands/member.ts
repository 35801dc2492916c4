import { isLoopbackHost } from "../../../base/loopback-host.ts";
import type { KvCluster } from "../../../kv/client/admin/kv-cluster.ts";
import { KvRefusedError, KvUncertainError } from "../../../kv/client/errors.ts";
import {
  KV_METRICS,
  type KvChangeMembersOk,
  type KvMembersOk,
  type KvSeat,
  KvStanding,
  KvStatus,
} from "../../../kv/gen/kv.ts";
import { distantTimeout } from "../../../kv/platform/liveness/timeouts.ts";
import { compatibilityIn } from "../../../kv/protocol/releases.ts";
import { parseAddress } from "../../../oncrpc/address.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render } from "../output/output-format.ts";
import { type SnapshotProgress, snapshotProgress } from "../output/snapshot-progress.ts";
import type { Table } from "../output/table.ts";

export interface MemberListOptions {
  readonly serializable?: boolean;
}

export interface MemberAddOptions {
  readonly learner?: boolean;
}

export async function memberList(context: CommandContext, options: MemberListOptions): Promise<void> {
  const members = await context.connect().cluster.members(options);
  const progress = await snapshotProgress(context, members);
  const text = await render(context.options.output, {
    json: () =>
      members.members.map((member) => ({
        ...memberJson(member, members),
        snapshotPercent: progress.get(member.server),
      })),
    table: () => membersTable(members, progress),
  });
  await context.io.stdout.write(text);
}

export async function memberAdd(
  context: CommandContext,
  address: string,
  options: MemberAddOptions,
): Promise<void> {
  const ok = await change(context, (cluster) => cluster.addMember(address, options));
  const { standing } = seatIn(ok);
  const command = await startCommand(context, ok);
  const prospect =
    standing === KvStanding.KV_JOINING
      ? "It votes as soon as it has caught up, which kv_client member list shows."
      : `It is a ${standingName(standing)}${standing === KvStanding.KV_LEARNER ? `; kv_client member promote ${ok.server} makes it vote` : ""}.`;
  await report(context, ok, `server ${ok.server} is added. Start it with:\n\n  ${command}\n\n${prospect}`, {
    command,
  });
  await context.note(joiningNote(ok));
}

/** Returns the value of `--compatible-with` on the first server that responds. */
async function holdOf(context: CommandContext): Promise<string | undefined> {
  for (const server of context.options.server) {
    const link = context.link(server);
    const response = await link
      .call(KV_METRICS, undefined, distantTimeout(link, context.options.timeout))
      .catch(() => undefined);
    if (response !== undefined) return compatibilityIn(response.metrics)?.compatibleWith;
  }
  await context.note(
    "warning: no server has reported its flags; if they include --compatible-with, add it to the command",
  );
  return undefined;
}

/** Returns what the operator needs to know before starting the new server. */
function joiningNote(ok: KvChangeMembersOk): string {
  const isLocal = ({ address }: KvSeat): boolean => isLoopbackHost(hostIn(address));
  const added = seatIn(ok);
  const local = isLocal(added) ? undefined : ok.now.members.find(isLocal);
  if (local === undefined)
    return `a server that runs at ${added.address} with --id=auto needs no new flags, and joins automatically`;
  return `warning: another machine cannot reach server ${local.server} at ${local.address}; first give that server a reachable address with kv_client member update ${local.server} HOST:PORT`;
}

export async function memberPromote(context: CommandContext, server: number): Promise<void> {
  const ok = await change(context, (cluster) => cluster.promoteMember(server));
  const text = votes(ok, server) ? "votes" : "will vote as soon as it has caught up";
  await report(context, ok, `server ${server} ${text}`);
}

export async function memberRemove(context: CommandContext, server: number): Promise<void> {
  const ok = await change(context, (cluster) => cluster.removeMember(server));
  await report(context, ok, `server ${server} is removed; if it runs, it stops by itself`);
}

export async function memberUpdate(context: CommandContext, server: number, address: string): Promise<void> {
  const ok = await change(context, (cluster) => cluster.updateMember(server, address));
  const command = await startCommand(context, ok);
  const text = `server ${server} is expected at ${address}. Stop it where it is, and start it there on the data that it has, with the --data-dir that it had:\n\n  ${command}`;
  await report(context, ok, text, { command });
  const voters = ok.now.members.filter((member) => votes(ok, member.server));
  if (voters.length === 2 && votes(ok, server))
    await context.note(
      `warning: there is no quorum without server ${server}, so check ${address} before you stop the server; until then, member update can correct a mistake`,
    );
}

export async function moveLeader(context: CommandContext, server: number | undefined): Promise<void> {
  const leader = await explained(context.connect().cluster.moveLeader(server));
  const text = await render(context.options.output, {
    simple: () => `OK server ${leader} leads\n`,
    json: () => ({ status: "OK", leader }),
    table: () => ({ titles: ["LEADER"], rows: [[String(leader)]] }),
  });
  await context.io.stdout.write(text);
}

function change(
  context: CommandContext,
  request: (cluster: KvCluster) => Promise<KvChangeMembersOk>,
): Promise<KvChangeMembersOk> {
  return explained(request(context.connect().cluster));
}

/** Awaits a membership request, and rewords its errors so that they refer to servers instead of keys. */
async function explained<T>(answer: Promise<T>): Promise<T> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof KvRefusedError && error.status === KvStatus.KV_NOT_FOUND)
      throw new CommandFailure(ExitCode.NO, error.message, "NOT_FOUND");
    if (!(error instanceof KvUncertainError)) throw error;
    const text =
      "it may or may not have been done; kv_client member list shows that, and to do it again does no harm";
    throw new CommandFailure(ExitCode.UNAVAILABLE, `${text} (${error.message})`, "UNCERTAIN");
  }
}

async function report(
  context: CommandContext,
  { server, now }: KvChangeMembersOk,
  text: string,
  more: object = {},
): Promise<void> {
  const rendered = await render(context.options.output, {
    simple: () => `OK ${text}\n`,
    json: () => ({
      status: "OK",
      server,
      ...more,
      members: now.members.map((member) => memberJson(member, now)),
    }),
    table: () => membersTable(now),
  });
  await context.io.stdout.write(rendered);
}

function memberJson(member: KvSeat, { leader, lastIndex }: KvMembersOk): Record<string, unknown> {
  const standing = standingName(member.standing);
  return { ...member, standing, leads: member.server === leader, lastIndex };
}

function membersTable(members: KvMembersOk, progress?: SnapshotProgress): Table {
  return {
    titles: [">SERVER", "ADDRESS", "ROLE", ">LOG", "NOTE"],
    rows: members.members.map((member) => [
      String(member.server),
      member.address,
      member.server === members.leader ? "leader" : standingName(member.standing),
      member.matchIndex === 0 ? "-" : String(member.matchIndex),
      noteOn(member, members, progress?.get(member.server)),
    ]),
  };
}

/** Returns the NOTE column for a member. Its replication lag is shown only if the leader supplied the list. */
function noteOn(
  member: KvSeat,
  { leader, lastIndex, members }: KvMembersOk,
  snapshotPercent?: number,
): string {
  if (snapshotPercent !== undefined) return `receiving a snapshot, ${snapshotPercent} %`;
  if (!member.reachable) {
    const isNew = member.matchIndex === 0 && member.standing !== KvStanding.KV_VOTER;
    return isNew ? "cannot be reached: not started?" : "cannot be reached";
  }
  const isKnown = members.some(({ server, matchIndex }) => server === leader && matchIndex > 0);
  const missing = lastIndex - member.matchIndex;
  return isKnown && member.server !== leader && missing > 0
    ? `${missing} ${missing === 1 ? "entry" : "entries"} behind`
    : "";
}

/**
 * The command that starts a server at its address. It has `--join` even if the server has data: without it, a
 * server on the wrong directory would be a cluster of its own, and take writes.
 */
async function startCommand(context: CommandContext, ok: KvChangeMembersOk): Promise<string> {
  // With TLS, the new server needs certificates from `kv_client cert server`.
  const isSecure = context.options.certs !== undefined;
  const hold = await holdOf(context);
  const { server, address } = seatIn(ok);
  const join = ok.now.members.filter((member) => member.server !== server && votes(ok, member.server));
  const { host, port } = parseAddress(address);
  const insecure = isSecure || isLoopbackHost(host) ? "" : " --insecure";
  const listen = host === "localhost" ? "" : ` --host=${host}${insecure}`;
  const certs = isSecure ? ` --certs=certs/${host}` : "";
  const members = join.map((member) => member.address).join();
  const held = hold === undefined ? "" : ` --compatible-with=${hold}`;
  return `kv_server --id=${server}${listen} --port=${port}${certs}${held}${members && ` --join=${members}`}`;
}

/** Returns the host of a member's address. `parseAddress` would reject what an earlier release may have stored. */
function hostIn(address: string): string {
  return address.replace(/^\[|\]?:\d+$/g, "");
}

function seatIn({ server, now }: KvChangeMembersOk): KvSeat {
  return now.members.find((member) => member.server === server)!;
}

function votes({ now }: KvChangeMembersOk, server: number): boolean {
  return now.members.some((one) => one.server === server && one.standing === KvStanding.KV_VOTER);
}

function standingName(standing: KvStanding): string {
  return STANDING_NAMES[standing];
}

const STANDING_NAMES: Readonly<Record<KvStanding, string>> = {
  [KvStanding.KV_VOTER]: "voter",
  [KvStanding.KV_LEARNER]: "learner",
  [KvStanding.KV_JOINING]: "joining",
};
