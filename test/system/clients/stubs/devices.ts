/** Replies of C servers and instruments that deviate from the standard. The clients of all languages run this one list. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { Schema } from "../../../../src/json/index.ts";
import { parseAddress, RpcClient, tcpTransport } from "../../../../src/oncrpc/index.ts";
import { ROOT } from "../../../support/child-programs.ts";
import { eventually } from "../../../support/eventually.ts";

export const DEVICE_X: string = join(ROOT, "test/system/clients/stubs/device.x");

const OPTIONS = ["trailing", "padding", "enums", "fragments"] as const;
type DeviceOption = (typeof OPTIONS)[number];

/** Calls QUERY, and returns the status as "IS_ON STATE NAME", or "error: " and the error's message. */
type Query = (address: string, timeoutMs: number, options: readonly DeviceOption[]) => Promise<string>;

interface Device {
  readonly name: string;
  /** The fields of the status, in hex. */
  readonly status: string;
  /** Changes the record mark, which is given with the last-fragment bit. */
  readonly mark?: (correct: number) => number;
  /** The option that the reply needs. All other options together must not be enough. */
  readonly needs?: DeviceOption;
  /** The result with that option. Without this field, no option helps. */
  readonly result?: string;
  /** The error without that option. */
  readonly error?: RegExp;
}

const STATUS = "00000001 00000001 00000001 61000000 00000000";
const LAST_FRAGMENT = 0x8000_0000;

const DEVICES: readonly Device[] = [
  {
    name: "a bool of 128",
    status: "00000080 00000001 00000001 61000000 00000000",
    result: "true 1 a",
  },
  {
    name: "extra bytes",
    status: `${STATUS} 00000000`,
    needs: "trailing",
    result: "true 1 a",
    error: /left over/,
  },
  {
    name: "padding that is not zero",
    status: "00000001 00000001 00000001 61ffffff 00000000",
    needs: "padding",
    result: "true 1 a",
    error: /padding/,
  },
  {
    name: "an undefined enum value",
    status: "00000000 00000007 00000001 61000000 00000000",
    needs: "enums",
    result: "false 7 a",
    error: /\b7\b/,
  },
  {
    name: "an undefined enum value without an arm",
    status: "00000001 00000001 00000001 61000000 00000007 00000000",
    error: /no arm/,
  },
  {
    name: "no last-fragment bit",
    status: STATUS,
    mark: (correct) => correct - LAST_FRAGMENT,
    needs: "fragments",
    result: "true 1 a",
    error: /only part of a record has arrived \(see \S*last_?fragment_?after/i,
  },
  {
    name: "a record mark that counts itself",
    status: STATUS,
    mark: (correct) => correct + 4,
    error: /the record mark announces 4 more bytes than have arrived/,
  },
];

const LONG_TIMEOUT_MS = 60_000;
const SHORT_TIMEOUT_MS = 100;

export async function checkDevices(query: Query): Promise<void> {
  for (const device of DEVICES) {
    const { name, needs, result, error } = device;
    await withReplies(replyOf(device), "write", async (address) => {
      if (result !== undefined)
        assert.is((await query(address, LONG_TIMEOUT_MS, needs ? [needs] : [])).trim(), result, name);
      if (error === undefined) return;
      const others = OPTIONS.filter((option) => option !== needs);
      if (device.mark === undefined)
        return assert.match(await query(address, LONG_TIMEOUT_MS, others), error, name);
      // A wrong mark ends in a timeout. Repeat the call until the reply has arrived before the timeout.
      await eventually(
        name,
        async () => error.test(await query(address, SHORT_TIMEOUT_MS, others)) || undefined,
      );
    });
  }
}

function replyOf({ status, mark = (correct) => correct }: Device): string {
  const body = `00000001 ${"00000000 ".repeat(4)}${status}`;
  const length = 4 + body.replaceAll(" ", "").length / 2;
  return `${hexOf(mark(LAST_FRAGMENT + length))} XID ${body}`;
}

function hexOf(word: number): string {
  return (word >>> 0).toString(16).padStart(8, "0");
}

/**
 * Runs a server that answers the first call of each connection.
 * @param reply  bytes in hex, in which XID stands for the call's xid, and NOT for another xid
 * @param send  "end" also closes the connection
 */
export async function withReplies<Result>(
  reply: string,
  send: "write" | "end",
  body: (address: string) => Promise<Result>,
): Promise<Result> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (call: Buffer) => {
      const xid = call.readUInt32BE(4);
      const digits = reply.replace("NOT", hexOf(xid ^ 1)).replace("XID", hexOf(xid));
      socket[send](Buffer.from(digits.replaceAll(" ", ""), "hex"));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return body(`127.0.0.1:${(server.address() as AddressInfo).port}`).finally(() => server.close());
}

export const queryInTypeScript: Query = async (address, timeoutMs, options) => {
  const rpc = new RpcClient(tcpTransport(parseAddress(address)), {
    xdr: {
      allowTrailingBytes: options.includes("trailing"),
      allowNonZeroPadding: options.includes("padding"),
      allowUnknownEnums: options.includes("enums"),
    },
    lastFragmentAfterBytes: options.includes("fragments") ? 1 : undefined,
  });
  try {
    const procedure = new Schema(readFileSync(DEVICE_X, "utf8")).procedure("QUERY");
    const status = (await rpc.call(procedure, null, { timeoutMs })) as Record<string, unknown>;
    return `${status["is_on"]} ${status["state"] === "BUSY" ? 1 : status["state"]} ${status["name"]}`;
  } catch (error) {
    return `error: ${(error as Error).message}`;
  } finally {
    rpc.close();
  }
};
