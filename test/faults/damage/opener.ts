/**
 * Process: opens damaged data directories and reads damaged snapshot files, one after the other. LMDB may take the process
 * with it; then there is another one for the next case.
 */

import { cpSync, mkdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import type { OpenState } from "../../../src/kv/native/process/open-state.ts";
import { toServerError } from "../../../src/kv/native/process/to-server-error.ts";
import { SnapshotFileError } from "../../../src/kv/snapshot-file/errors.ts";
import { snapshotFileAt } from "../../../src/kv/snapshot-file/file-on-disk.ts";
import { SnapshotFileReader } from "../../../src/kv/snapshot-file/reader.ts";
import { applyEntry } from "../../support/entries.ts";
import { serveParent } from "../fuzz/worker.ts";
import { type Damage, damageOf, describeDamage, inflict } from "./damage-case.ts";
import { entriesOf, type ServerName, withOpened } from "./opened-directory.ts";
import { Truth } from "./truth.ts";
import { type Finding, namesPlace, type Verdict } from "./verdict.ts";

/** A data directory to be damaged, and a snapshot file. */
export interface Specimen extends ServerName {
  readonly directory: string;
  readonly snapshot: string;
}

export interface OpenerCase {
  readonly specimen: Specimen;
  /** Where copies are made. */
  readonly scratch: string;
  readonly seed: number;
  readonly number: number;
}

const truths = new Map<string, Truth>();

async function truthOf(specimen: Specimen): Promise<Truth> {
  const known = truths.get(specimen.directory);
  if (known !== undefined) return known;
  const copy = `${specimen.directory}.read-${process.pid}`;
  cpSync(specimen.directory, copy, { recursive: true });
  const truth = await withOpened(copy, specimen, async ({ log }) => {
    if (log.firstIndex !== 1) throw new Error("the log of the specimen was cut: nobody knows the truth");
    return new Truth(await entriesOf(log, 1), log.recovered.hardState);
  });
  rmSync(copy, { recursive: true });
  truths.set(specimen.directory, truth);
  return truth;
}

async function judge({ specimen, scratch, seed, number }: OpenerCase): Promise<Verdict> {
  const truth = await truthOf(specimen);
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch, { recursive: true });
  const directory = join(scratch, "data");
  const snapshot = join(scratch, "snapshot");
  // The spare segment is made anew anyway.
  cpSync(specimen.directory, directory, { recursive: true, filter: (path) => basename(path) !== "next.tmp" });
  cpSync(specimen.snapshot, snapshot);
  const damage = damageOf(seed, number, { directory, snapshot });
  inflict(damage);
  const what = describeDamage(damage);
  const found =
    damage.part === "snapshot" ? readSnapshot(snapshot) : openDirectory(directory, specimen, truth);
  const { outcome, text } = await found.catch((error: unknown) => refusal(error, damage));
  return { outcome, part: damage.part, text: `${what}: ${text}` };
}

function openDirectory(directory: string, name: ServerName, truth: Truth): Promise<Finding> {
  return withOpened(directory, name, (state) => judgeState(state, truth));
}

/** Applies what is in the log, and compares what the store says with the truth, before and after. */
async function judgeState({ log, machine }: OpenState, truth: Truth): Promise<Finding> {
  const before = truth.problemOf(machine);
  if (before !== null) return { outcome: "wrong", text: before };
  for (const entry of await entriesOf(log, machine.appliedIndex + 1)) applyEntry(machine, entry);
  const after = truth.problemOf(machine);
  if (after !== null) return { outcome: "wrong", text: `with its log, ${after}` };
  const { currentTerm, votedFor } = log.recovered.hardState;
  const isVoteKept =
    currentTerm > truth.hardState.currentTerm ||
    (currentTerm === truth.hardState.currentTerm && votedFor === truth.hardState.votedFor);
  if (!isVoteKept) return { outcome: "wrong", text: "it has forgotten its term or its vote" };
  const lost = truth.lastIndex - log.lastIndex;
  return lost === 0
    ? { outcome: "unharmed", text: "it has all" }
    : { outcome: "behind", text: `it lacks the last ${lost} entries` };
}

/** A snapshot that is read to its end passes for whole, and this one is not. */
async function readSnapshot(path: string): Promise<Finding> {
  const reader = await SnapshotFileReader.open(snapshotFileAt(path));
  for await (const _ of reader.pieces());
  return { outcome: "wrong", text: "it passes for whole" };
}

function refusal(error: unknown, damage: Damage): Finding {
  const isSnapshot = error instanceof SnapshotFileError;
  const { code, message } = isSnapshot
    ? { code: "DAMAGED", message: error.message }
    : toServerError(error, damage.file);
  const isGood = code === "DAMAGED" && namesPlace(message, damage);
  return { outcome: isGood ? "refused" : "wrong", text: `${code}: ${message}` };
}

export type OpenerFunctions = { readonly judge: typeof judge };

serveParent({ judge } satisfies OpenerFunctions);
