import type { Command } from "commander";
import { areTooOld, isCertificateProblem } from "../../../kv/client/calls/try-failure.ts";
import {
  KvError,
  KvLostError,
  KvRefusedError,
  KvTakenError,
  KvUnavailableError,
  KvUncertainError,
} from "../../../kv/client/errors.ts";
import { KvStatus } from "../../../kv/gen/kv.ts";
import { CertificateError } from "../../../kv/platform/certs/errors.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { usageAdvice } from "../arguments/usage-advice.ts";
import { UsageError } from "../arguments/usage-error.ts";

export interface FailureReport {
  readonly exitCode: ExitCode;
  /** One word for scripts: a code of `KvError`, or the name of the exit code. */
  readonly status: string;
  /** A one-line message that states the problem and how to fix it. */
  readonly message: string;
}

/**
 * Converts the error that ended a command to an exit code and a message.
 * @param command  the command that failed, or undefined if none had started
 */
export function failureReport(error: unknown, command: Command | undefined): FailureReport {
  if (error instanceof CommandFailure) return report(error.exitCode, error.message, error.status);
  if (error instanceof UsageError) return report(ExitCode.USAGE, usageAdvice(error));
  if (error instanceof CertificateError) return report(ExitCode.USAGE, error.message);
  if (error instanceof KvTakenError) return report(ExitCode.NO, error.message, error.code);
  if (error instanceof KvLostError) return report(ExitCode.LOCK_LOST, error.message, error.code);
  if (error instanceof KvUncertainError)
    return report(ExitCode.UNAVAILABLE, `${error.message}; read the key before you retry`, error.code);
  if (error instanceof KvUnavailableError) {
    // Add no advice to a certificate error, whose message already includes some.
    const advice = isCertificateProblem(error) ? "" : `; ${adviceFor(error, command)}`;
    return report(ExitCode.UNAVAILABLE, `${error.message}${advice}`, error.code);
  }
  if (error instanceof KvError) return report(exitCodeOf(error), error.message, error.code);
  const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return report(ExitCode.INTERNAL, `internal error, please report it as a bug: ${detail}`);
}

function report(exitCode: ExitCode, message: string, status?: string): FailureReport {
  const names = Object.keys(ExitCode) as (keyof typeof ExitCode)[];
  return { exitCode, status: status ?? names.find((name) => ExitCode[name] === exitCode)!, message };
}

function exitCodeOf(error: KvError): ExitCode {
  return error.code === "OUT_OF_LIMITS" || error.code === "DENIED" || error instanceof KvRefusedError
    ? ExitCode.REFUSED
    : ExitCode.UNAVAILABLE;
}

function adviceFor(error: KvUnavailableError, command: Command | undefined): string {
  const { status } = error;
  if (areTooOld(error)) return "kv_client status shows the version of each server";
  if (status === KvStatus.KV_BUSY) return "try again a little later";
  if (status !== KvStatus.KV_UNAVAILABLE)
    return "check that the servers are running, or choose others with --server";
  const shows = "kv_client status shows which servers are up";
  return command !== undefined && mayAskOneServer(command)
    ? `add --serializable to read possibly stale data from one server; ${shows}`
    : shows;
}

function mayAskOneServer(command: Command): boolean {
  const { serializable } = command.opts<{ serializable?: boolean }>();
  return serializable !== true && command.options.some(({ long }) => long === "--serializable");
}
