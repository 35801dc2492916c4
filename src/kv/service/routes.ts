import { asEncoded } from "../../oncrpc/late-result.ts";
import type { CallContext } from "../../oncrpc/procedure.ts";
import type { Raft } from "../../raft/index.ts";
import { hasSession } from "../arguments.ts";
import { KvConsistency, KvStatus, type KvV1Handlers } from "../gen/kv.ts";
import { toLatin1 } from "../model/latin1.ts";
import type { Room, RoomNeed } from "../node/quota.ts";
import type { ReadBarriers } from "../node/read-barriers.ts";
import type { WriteAnswer, WriteQueue } from "../node/write-queue.ts";
import {
  type ArgsOf,
  handlersFrom,
  isWrite,
  type KvLimits,
  type KvName,
  PROCEDURES,
  type WriteName,
} from "../procedures.ts";
import { refusal } from "../refusal.ts";
import { isWayOut } from "../state/growth.ts";
import { numberedAmongPlaces } from "../state/locks.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { type AnswerHeaderParts, answerHeader } from "./answer-header.ts";

/** The procedures that servers answer by themselves: all but writes, whose answers follow from the log. */
export type KvAnswers = Omit<KvV1Handlers, WriteName>;

export interface RouteParts extends AnswerHeaderParts {
  readonly raft: Pick<Raft, "term" | "role">;
  readonly machine: StateMachine;
  readonly writes: Pick<WriteQueue, "submitFor">;
  readonly reads: Pick<ReadBarriers, "pass">;
  readonly limits: KvLimits;
  readonly memory: Room;
  readonly quota: Room;
  readonly isDiskFull: () => boolean;
  readonly isFetchingSnapshot: () => boolean;
}

/** Of a call that another server hands over. */
export interface ForwardedContext extends CallContext {
  /** See `Command`. Default: this server was called, and has looked at its own. */
  readonly rightsVersion?: number;
}

/** The context of a call that is made on behalf of another one. */
export function forwardedContext(
  outer: CallContext,
  argBytes: Uint8Array,
  rightsVersion: number,
): ForwardedContext {
  const { transport, peer, tls, xid, credential } = outer;
  return {
    transport,
    peer,
    tls,
    xid,
    credential,
    caller: undefined,
    argBytes,
    rightsVersion,
    onGone: (listener) => outer.onGone(listener),
    noReply: () => outer.noReply(),
  };
}

// biome-ignore lint/suspicious/noExplicitAny: the procedures differ in their types; each is consistent in itself
type AnyHandler = (args: any, context: CallContext) => unknown;

/** Puts before each answer the way to it that the procedure declares, see `Route`. */
export function routed(answers: KvAnswers, parts: RouteParts): KvV1Handlers {
  const answer = (result: unknown): unknown => ({ header: answerHeader(parts), result });
  return handlersFrom((name) => {
    const { problem } = PROCEDURES[name];
    const way = wayTo(name, answers, parts);
    if (problem === undefined) return way as never;
    const checked: AnyHandler = (args, context) => {
      const found = problem(args, parts.limits);
      return found === undefined ? way(args, context) : answer(found);
    };
    return checked as never;
  });
}

function wayTo(name: KvName, answers: KvAnswers, parts: RouteParts): AnyHandler {
  const { writes, reads } = parts;
  const { route, call, since, again, frees } = PROCEDURES[name];
  if (isWrite(name)) {
    const answered = (answer: WriteAnswer): unknown =>
      answer instanceof Uint8Array ? asEncoded(answer) : { header: answerHeader(parts), result: answer };
    const adds = PROCEDURES[name].adds as ((args: ArgsOf<WriteName>) => boolean) | undefined;
    const written = { proc: call.proc, since };
    return (args, { argBytes, rightsVersion = parts.machine.access.version }: ForwardedContext) => {
      const obstacle = obstacleTo(name, args, { adds: adds?.(args) ?? false, frees }, parts);
      if (obstacle !== undefined) return answered(obstacle);
      const exactlyOnce = again === "sameEnd" || hasSession(args);
      return writes.submitFor(answered, written, argBytes, exactlyOnce, rightsVersion);
    };
  }
  const answer = answers[name] as AnyHandler;
  if (route !== "read") return answer;
  return (args, context) => {
    if (args.consistency === KvConsistency.KV_SERIALIZABLE) return answer(args, context);
    return reads
      .pass()
      .then((passed) =>
        passed
          ? answer(args, context)
          : { header: answerHeader(parts), result: refusal(KvStatus.KV_UNAVAILABLE, whyBehind(parts)) },
      );
  };
}

/**
 * The leader decides whether there is room for a write, and whether it would mix a queue with a lock. One that was
 * carried out before only wants its result.
 */
function obstacleTo(
  name: WriteName,
  args: ArgsOf<WriteName>,
  need: RoomNeed,
  { raft, machine, memory, quota }: RouteParts,
): Extract<WriteAnswer, { message: string }> | undefined {
  if (raft.role !== "leader") return undefined;
  let lack = memory.obstacleTo(need) ?? quota.obstacleTo(need);
  if (lack !== undefined && isWayOut(machine, name, args)) lack = memory.obstacleTo({ adds: false });
  const mixing = "branches" in args ? numberedAmongPlaces(machine, args) : undefined;
  const obstacle = lack === undefined ? mixing : refusal(KvStatus.KV_NO_SPACE, lack);
  if (obstacle === undefined) return undefined;
  const isDone = "session" in args && machine.sessions.remembers(toLatin1(args.session), args.sequence);
  return isDone ? undefined : obstacle;
}

/**
 * Why this server may lack what a reader must see, where that is its own fault; undefined: nobody confirms
 * what that is.
 */
export function whyBehind({
  isDiskFull,
  isFetchingSnapshot,
}: Pick<RouteParts, "isDiskFull" | "isFetchingSnapshot">): string | undefined {
  if (isDiskFull()) return "this server cannot catch up, since its disk is full; ask another one";
  if (isFetchingSnapshot()) return "this server is far behind, and is getting a snapshot; ask another one";
  return undefined;
}
