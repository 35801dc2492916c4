import * as assert from "uvu/assert";
import { type CallOptions, type RpcCaller, RpcError, type RpcSender } from "../../../src/oncrpc/index.ts";
import { ECHO } from "../../support/echo-service.ts";

export interface Operation {
  readonly id: number;
  readonly method: "call" | "send";
  readonly sizeBytes: number;
  outcome: "pending" | "succeeded" | "failed";
  error?: RpcError & { readonly sent?: boolean };
  executions: number;
}

/** Records the calls in one direction, and checks them against the guarantees of the runtime. */
export class History {
  readonly operations: Operation[] = [];
  private readonly violations: string[] = [];
  private readonly lastStarted = new Map<unknown, number>();
  /** For each caller, the one-way calls since its last normal call. */
  private readonly openBatches = new Map<RpcCaller, Operation[]>();

  get isSettled(): boolean {
    return this.operations.every(({ outcome }) => outcome !== "pending");
  }

  async perform(
    caller: RpcCaller & RpcSender,
    method: Operation["method"],
    sizeBytes: number,
    options: CallOptions = {},
  ): Promise<void> {
    const id = this.operations.length;
    const operation: Operation = { id, method, sizeBytes, outcome: "pending", executions: 0 };
    this.operations.push(operation);
    const batch = this.openBatches.get(caller) ?? [];
    this.openBatches.set(caller, method === "send" ? [...batch, operation] : []);
    const data = payloadOf(operation);
    try {
      if (method === "send") {
        await caller.send(ECHO, data);
      } else {
        if (!data.equals(await caller.call(ECHO, data, options)))
          this.violations.push(`${id} got a wrong reply`);
        for (const send of batch.filter(isMissing))
          this.violations.push(`${id} confirmed ${send.id}, which did not arrive`);
      }
      operation.outcome = "succeeded";
    } catch (error) {
      operation.outcome = "failed";
      if (error instanceof RpcError) operation.error = error;
      else this.violations.push(`${id} failed with ${error}`);
    }
  }

  /** Records that a handler has started on `connection`. */
  started(data: Uint8Array, connection: unknown): Operation {
    const id = new DataView(data.buffer, data.byteOffset).getUint32(0);
    const operation = this.operations[id]!;
    operation.executions += 1;
    if (!payloadOf(operation).equals(data)) this.violations.push(`${id} arrived damaged`);
    if (id < (this.lastStarted.get(connection) ?? 0)) this.violations.push(`${id} started out of order`);
    this.lastStarted.set(connection, id);
    return operation;
  }

  check(): void {
    assert.is(this.violations.join("; "), "", this.violations.join("; "));
    for (const { id, executions, error } of this.operations) {
      assert.ok(executions <= 1, `${id} was executed ${executions} times`);
      if (error?.sent === false) assert.is(executions, 0, `${id} was executed but reported as not sent`);
    }
  }

  /** On a connection that was never cut, every accepted one-way call arrives, even if nothing confirms it. */
  checkAllDelivered(): void {
    const missing = this.operations.filter(isMissing).map(({ id }) => id);
    assert.equal(missing, [], `${missing} did not arrive`);
  }
}

function isMissing({ outcome, executions }: Operation): boolean {
  return outcome !== "failed" && executions === 0;
}

function payloadOf({ id, sizeBytes }: Operation): Buffer {
  const data = Buffer.alloc(sizeBytes, id);
  data.writeUInt32BE(id);
  return data;
}
