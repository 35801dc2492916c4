import { Problem } from "../../../../src/kv/front/http/problem.ts";

/** Returns a predicate for an HTTP error with this status, whose message contains `named`. */
export function isProblem(status: number, named: string = ""): (error: unknown) => boolean {
  return (error) => error instanceof Problem && error.status === status && error.message.includes(named);
}
