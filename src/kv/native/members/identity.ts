import { crc32 } from "node:zlib";
import type { RaftCluster, RaftVersionOk } from "../../gen/raft.ts";
import type { Disk, Random } from "../../platform/ports.ts";
import { DAMAGE_ADVICE, KvServerError } from "../../platform/server-error.ts";
import { hasLeft, memberOf, votersOf } from "./cluster.ts";

const FILE = "identity.json";
const FORMAT = 2;

/** The version that each other member last reported, by server id. */
export type PeerVersions = Readonly<Record<number, RaftVersionOk>>;

/** The server and cluster that a data directory belongs to. */
export interface Identity {
  readonly server: number;
  /**
   * Drawn at random with the directory: tells this disk from any other that was ever used for the same server
   * id.
   */
  readonly incarnation: number;
  /**
   * Under which the members know this server, when the disk has lost the end of its log since: it has
   * forgotten what it promised under that one, and takes part in nothing until they have readmitted it under
   * the new one.
   */
  readonly former?: number;
  /** host:port under which the other servers reach this one. */
  readonly address: string;
  /**
   * The cluster it belongs to, null until there is one, with the latest configuration that is known to be
   * committed: the log may be cut after its entry. Incarnation 0: not heard of yet.
   */
  readonly cluster: RaftCluster | null;
  /** Lets the feature level rise while a member is down. Release 0.3.0 and earlier did not record it. */
  readonly versions?: PeerVersions;
  /** The hash, in hex, of the snapshot file that its store began with; absent: it began with nothing. */
  readonly beganWith?: string;
  /** The absolute path that `--restore` named. Release 0.3.0 and earlier did not record it. */
  readonly restoredFrom?: string;
  /** The surviving server whose directory its store began with, as `cluster/id`. */
  readonly heirOf?: string;
  /** The store was restored, and has still to leap over the revisions of the old cluster (ADR 10). */
  readonly mustLeap?: true;
  /** The directory was emptied when the cluster added its server (`--id=auto`), whatever `--restore` said. */
  readonly wasAdded?: true;
}

/**
 * The identity of a data directory: what is in it, or a new one that was made durable. When its address is
 * not `address`, the server has moved, and the cluster has not told it yet that it knows.
 *
 * @throws KvServerError when the directory belongs to another server, or to one that was removed, or the file
 *   makes no sense
 */
export async function loadIdentity(
  disk: Disk,
  random: Random,
  server: number,
  address: string,
): Promise<Identity> {
  const found = await readIdentity(disk);
  if (found === undefined) {
    const fresh: Identity = { server, incarnation: random.identifier(), address, cluster: null };
    await saveIdentity(disk, fresh);
    return fresh;
  }
  if (found.server !== server && found.cluster !== null && hasLeft(found.cluster, found.server)) {
    throw new KvServerError(
      "USAGE",
      `${disk.path} belongs to server ${found.server}, which was removed from its cluster; delete it, or give --id=${server} another --data-dir`,
    );
  }
  if (found.server !== server) {
    throw new KvServerError(
      "USAGE",
      `${disk.path} belongs to server ${found.server}; start it with --id=${found.server} or give --id=${server} a --data-dir of its own`,
    );
  }
  const { cluster } = found;
  if (cluster === null) {
    const moved = { ...found, address };
    if (found.address !== address) await saveIdentity(disk, moved);
    return moved;
  }
  if (hasLeft(cluster, server)) throw removedError();
  return { ...found, address: memberOf(cluster, server)!.address };
}

/**
 * The same for a server without an id of its own: the directory's id counts, also that of a removed server.
 * @param founder  its id as long as it belongs to no cluster
 */
export async function loadAnyIdentity(
  disk: Disk,
  random: Random,
  founder: number,
  address: string,
): Promise<Identity> {
  const found = await readIdentity(disk);
  if (found?.cluster === null && found.server !== founder)
    await saveIdentity(disk, { ...found, server: founder });
  if (found === undefined || found.cluster === null) return loadIdentity(disk, random, founder, address);
  return hasLeft(found.cluster, found.server)
    ? { ...found, address }
    : loadIdentity(disk, random, found.server, address);
}

/**
 * Gives the directory a new incarnation, since it has lost a part of what it promised. Durable when the
 * promise resolves.
 * @throws KvServerError `DAMAGED` when there is nobody who could readmit the server
 */
export async function renewIdentity(disk: Disk, random: Random, identity: Identity): Promise<Identity> {
  const { server, cluster, incarnation, former } = identity;
  // A server that was not readmitted after the last loss has promised nothing since then.
  if (cluster === null || former !== undefined) return identity;
  if (votersOf(cluster).every((voter) => voter.server === server))
    throw new KvServerError(
      "DAMAGED",
      `${disk.path}: the end of the log is lost, possibly including acknowledged writes, and no other server has a copy; use --accept-loss to continue with the remaining data, or start a new cluster from a backup (--restore)`,
    );
  const renewed = { ...identity, incarnation: random.identifier(), former: incarnation };
  await saveIdentity(disk, renewed);
  return renewed;
}

/**
 * The members have readmitted the server, or have to do without what it has lost. Durable when it resolves.
 */
export async function settleIdentity(disk: Disk, { former: _, ...identity }: Identity): Promise<Identity> {
  await saveIdentity(disk, identity);
  return identity;
}

/**
 * A server that is no member any more. Its id is not used again, and its data are of no use to the cluster.
 */
export function removedError(): KvServerError {
  return new KvServerError(
    "REMOVED",
    "this server was removed from its cluster; its data directory is no longer needed and can be deleted",
  );
}

/** Replaces the file so that after a crash there is the old one or the new one. */
export async function saveIdentity(disk: Disk, identity: Identity): Promise<void> {
  const temporary = `${FILE}.new`;
  if ((await disk.list()).includes(temporary)) await disk.remove(temporary);
  const file = await disk.create(temporary);
  try {
    const content = { format: FORMAT, ...identity };
    const sealed = { ...content, checksum: checksumOf(content) };
    await file.write(0, new TextEncoder().encode(`${JSON.stringify(sealed, null, 2)}\n`));
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(temporary, FILE);
  await disk.syncDirectory();
}

export async function readIdentity(disk: Disk): Promise<Identity | undefined> {
  if (!(await disk.list()).includes(FILE)) return undefined;
  const file = await disk.open(FILE);
  try {
    const text = new TextDecoder().decode(await file.read(0, await file.size()));
    return parseIdentity(text, disk);
  } finally {
    await file.close();
  }
}

/**
 * A digit that turned into another one would make a server of another cluster, or one that looks for others
 * elsewhere.
 */
function checksumOf(content: object): number {
  return crc32(JSON.stringify(content));
}

function parseIdentity(text: string, disk: Disk): Identity {
  try {
    const { checksum, ...content } = JSON.parse(text) as Identity & { format: number; checksum: number };
    const { format, ...identity } = content;
    if (checksum === checksumOf(content) && format === FORMAT) return identity;
  } catch {
    // Falls through: what does not parse is as damaged as what parses to something else.
  }
  throw new KvServerError("DAMAGED", `${disk.path}/${FILE} is damaged: ${DAMAGE_ADVICE}`);
}
