import { crc32 } from "node:zlib";
import { closing } from "../../../base/closing.ts";
import type { RaftCommittedConfiguration, RaftVersionOk } from "../../gen/raft.ts";
import type { Disk, Random } from "../../platform/ports.ts";
import { DAMAGE_ADVICE, KvServerError } from "../../platform/server-error.ts";
import { hasLeft, memberOf, votersOf } from "./cluster.ts";

const FILE = "identity.json";
const FORMAT = 2;

/** The version that each other member last reported, by server id. */
export type PeerVersions = Readonly<Record<number, RaftVersionOk>>;

/** The server and cluster that a data directory belongs to. */
export interface DirectoryIdentity {
  readonly server: number;
  /** A random id of this data directory, which distinguishes it from any other used with the same server id. */
  readonly incarnation: number;
  /**
   * The previous incarnation, set after the disk has lost the end of its log. The server may have forgotten votes and
   * acknowledged entries, so it stays out of the cluster until it is readmitted under its new incarnation.
   */
  readonly former?: number;
  /** host:port under which the other servers reach this one. */
  readonly address: string;
  /**
   * The server's cluster, or null until it has joined one. The latest committed configuration is kept here, because its
   * entry may be trimmed from the log. A member's incarnation is 0 until it is known.
   */
  readonly cluster: RaftCommittedConfiguration | null;
  /**
   * The other members' last reported versions, by which the leader judges a member that is down before it
   * raises the feature level (ADR 14). Files of release 0.3.0 and earlier lack them.
   */
  readonly versions?: PeerVersions;
  /** The hash, in hex, of the snapshot file from which the store was restored. Absent if the store started empty. */
  readonly beganWith?: string;
  /** The absolute path that `--restore` named. Release 0.3.0 and earlier did not record it. */
  readonly restoredFrom?: string;
  /** The server, as `cluster/id`, from whose surviving data directory this store was restored. */
  readonly heirOf?: string;
  /** Set if the store was restored, and its revision has yet to jump past those of the old cluster (ADR 10). */
  readonly mustLeap?: true;
  /** The administrators of the cluster that this server has founded, unless that started without permissions (ADR 65). */
  readonly firstAdmins?: readonly string[];
  /** Set if the directory was emptied, despite any `--restore`, when a cluster added this server (`--id=auto`). */
  readonly wasAdded?: true;
}

/**
 * Reads a data directory's identity, or creates and saves a new one. If the returned address differs from `address`,
 * the server has moved, and has not yet seen the cluster confirm its new address.
 * @throws KvServerError if the directory belongs to another server or a removed one, or the file is damaged
 */
export async function loadIdentity(
  disk: Disk,
  random: Random,
  server: number,
  address: string,
): Promise<DirectoryIdentity> {
  const found = await readIdentity(disk);
  if (found === undefined) {
    const fresh: DirectoryIdentity = { server, incarnation: random.identifier(), address, cluster: null };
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
 * Like `loadIdentity`, for `--id=auto`. It uses the id stored in the directory, even that of a removed server.
 * @param founder  the id to use while the server belongs to no cluster
 */
export async function loadAnyIdentity(
  disk: Disk,
  random: Random,
  founder: number,
  address: string,
): Promise<DirectoryIdentity> {
  const found = await readIdentity(disk);
  if (found?.cluster === null && found.server !== founder)
    await saveIdentity(disk, { ...found, server: founder });
  if (found === undefined || found.cluster === null) return loadIdentity(disk, random, founder, address);
  return hasLeft(found.cluster, found.server)
    ? { ...found, address }
    : loadIdentity(disk, random, found.server, address);
}

/**
 * Gives the directory a new incarnation, because it has lost the end of its log. Durable when the promise resolves.
 * @throws KvServerError `DAMAGED` when no other voter could readmit the server
 */
export async function renewIdentity(
  disk: Disk,
  random: Random,
  identity: DirectoryIdentity,
): Promise<DirectoryIdentity> {
  const { server, cluster, incarnation, former } = identity;
  // Keep the identity if the server has no cluster, or still awaits readmission after an earlier loss. It has then cast
  // no votes and acknowledged no entries under this identity.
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

/** Durably clears the `former` incarnation, after the server was readmitted or its data loss was accepted. */
export async function settleIdentity(
  disk: Disk,
  { former: _, ...identity }: DirectoryIdentity,
): Promise<DirectoryIdentity> {
  await saveIdentity(disk, identity);
  return identity;
}

/** Returns the error with which a removed server exits. Its id is never reused, and its data is no longer needed. */
export function removedError(): KvServerError {
  return new KvServerError(
    "REMOVED",
    "this server was removed from its cluster; its data directory is no longer needed and can be deleted",
  );
}

/** Replaces the identity file atomically and durably. */
export async function saveIdentity(disk: Disk, identity: DirectoryIdentity): Promise<void> {
  const temporary = `${FILE}.new`;
  if ((await disk.list()).includes(temporary)) await disk.remove(temporary);
  {
    await using file = closing(await disk.create(temporary));
    const content = { format: FORMAT, ...identity };
    const sealed = { ...content, checksum: checksumOf(content) };
    await file.write(0, new TextEncoder().encode(`${JSON.stringify(sealed, null, 2)}\n`));
    await file.sync();
  }
  await disk.rename(temporary, FILE);
  await disk.syncDirectory();
}

export async function readIdentity(disk: Disk): Promise<DirectoryIdentity | undefined> {
  if (!(await disk.list()).includes(FILE)) return undefined;
  await using file = closing(await disk.open(FILE));
  const text = new TextDecoder().decode(await file.read(0, await file.size()));
  return parseIdentity(text, disk);
}

/** Returns the identity file's checksum. Without it, one corrupt digit could change the cluster id or an address. */
function checksumOf(content: object): number {
  return crc32(JSON.stringify(content));
}

function parseIdentity(text: string, disk: Disk): DirectoryIdentity {
  try {
    const { checksum, ...content } = JSON.parse(text) as DirectoryIdentity & {
      format: number;
      checksum: number;
    };
    const { format, ...identity } = content;
    if (checksum === checksumOf(content) && format === FORMAT) return identity;
  } catch {
    // Invalid JSON is reported below, in the same way as a wrong checksum.
  }
  throw new KvServerError("DAMAGED", `${disk.path}/${FILE} is damaged: ${DAMAGE_ADVICE}`);
}
