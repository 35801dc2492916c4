import type { RemoteInfo, Socket } from "node:dgram";
import { logFor } from "../../base/debug-log.ts";
import { checkOptions, type OptionNames } from "../../base/options.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { XdrReader, type XdrReaderOptions, XdrWriter } from "../../xdr/index.ts";
import { XDR_READER_NAMES } from "../../xdr/reader.ts";
import { formatAddress, type HostPort } from "../address.ts";
import { RpcError, RpcProtocolError, RpcTransportError } from "../errors.ts";
import { encodeCallHeader } from "../message/call-header.ts";
import { encodeCredential } from "../message/credential.ts";
import { withRpcDefaults } from "../message/leniency.ts";
import { decodeReply, replyXid } from "../message/reply.ts";
import { BROADCAST_TIMEOUT_MS } from "../policy.ts";
import type { Credential, Procedure } from "../procedure.ts";
import { broadcastAddresses } from "./broadcast-addresses.ts";
import { RETRANSMISSION_NAMES, type RetransmissionOptions, retransmissionDelayMs } from "./retransmission.ts";
import { createUdpSocket, setReceiveBuffer, UDP_MESSAGE_STOCK } from "./udp-socket.ts";

const log = logFor("oncrpc:client");

export interface BroadcastOptions {
  /** How long to wait for replies. Default: 5 s. */
  readonly timeoutMs?: number | undefined;
  /** The intervals at which the call is retransmitted until the timeout. */
  readonly retransmission?: RetransmissionOptions | undefined;
  /** The destination addresses. Default: the broadcast address of each IPv4 network of this machine. */
  readonly addresses?: readonly string[] | undefined;
  /** The credential for the call. Default: AUTH_NONE. */
  readonly credential?: Credential | undefined;
  /** Options for decoding results. */
  readonly xdr?: XdrReaderOptions | undefined;
}

const BROADCAST_NAMES: OptionNames<BroadcastOptions> = {
  timeoutMs: "value",
  retransmission: RETRANSMISSION_NAMES,
  addresses: "value",
  credential: "value",
  xdr: XDR_READER_NAMES,
};

/** One server's reply to a broadcast. */
export interface BroadcastReply<Result> {
  /** The source address of the reply. */
  readonly from: HostPort;
  readonly result: Result;
}

/** The maximum number of servers whose replies are accepted. It bounds memory, since any host can send replies. */
const SERVERS_LIMIT = 4096;

/**
 * Broadcasts a call to a port, and yields one reply per server as the replies arrive. The iteration ends at the
 * timeout, or when the caller leaves the loop. Servers that fail or refuse the call are skipped.
 *
 * @throws RpcTransportError `CONNECT_FAILED` when the call cannot be sent to any of the addresses
 * @throws RpcProtocolError `RECORD_TOO_LARGE`
 * @throws XdrError when `args` do not match their type
 */
export async function* broadcastCall<Args, Result>(
  procedure: Procedure<Args, Result>,
  args: Args,
  port: number,
  options: BroadcastOptions = {},
): AsyncGenerator<BroadcastReply<Result>, void, undefined> {
  checkOptions(options, BROADCAST_NAMES);
  const { timeoutMs = BROADCAST_TIMEOUT_MS, retransmission = {}, xdr } = options;
  const addresses = options.addresses ?? broadcastAddresses();
  const xid = Math.floor(Math.random() * 0x1_0000_0000);
  const message = encodeBroadcast(xid, procedure, args, options.credential);
  const replies = new Replies(xid, procedure, xdr);
  const socket = await openSocket((reply, from) => replies.receive(reply, from));
  let timer: NodeJS.Timeout | undefined;
  try {
    await sendToAll(socket, message, addresses, port, procedure.name);
    const sendAgain = (sends: number): void => {
      timer = setTimeout(
        () => {
          for (const address of addresses) socket.send(message, port, address, () => {});
          sendAgain(sends + 1);
        },
        retransmissionDelayMs(sends, Math.random(), retransmission),
      );
    };
    sendAgain(1);
    yield* replies.until(performance.now() + timeoutMs);
  } finally {
    clearTimeout(timer);
    socket.close();
  }
}

type Answered<Result> = Pick<Procedure<never, Result>, "name" | "result">;

/** Decodes and queues the replies to a broadcast, one per server, for asynchronous iteration. */
class Replies<Result> {
  private readonly xid: number;
  private readonly procedure: Answered<Result>;
  private readonly reader: XdrReader;
  private readonly heard = new Set<string>();
  private readonly waiting: BroadcastReply<Result>[] = [];
  private wake: () => void = () => {};

  constructor(xid: number, procedure: Answered<Result>, xdr: XdrReaderOptions | undefined) {
    this.xid = xid;
    this.procedure = procedure;
    this.reader = new XdrReader(new Uint8Array(0), withRpcDefaults(xdr));
  }

  receive(message: Uint8Array, { address: host, port }: RemoteInfo): void {
    const peer = formatAddress(host, port);
    if (this.heard.has(peer) || this.heard.size >= SERVERS_LIMIT) return;
    try {
      if (replyXid(message) !== this.xid) return;
      const result = decodeReply(this.reader, message, this.procedure);
      this.waiting.push({ from: { host, port }, result });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      log("%s: broadcast: %s", peer, error.message);
      return;
    }
    this.heard.add(peer);
    this.wake();
  }

  async *until(deadlineMs: number): AsyncGenerator<BroadcastReply<Result>, void, undefined> {
    for (;;) {
      for (let reply = this.waiting.shift(); reply !== undefined; reply = this.waiting.shift()) yield reply;
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0) return;
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, leftMs);
        this.wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }
}

function encodeBroadcast<Args>(
  xid: number,
  procedure: Procedure<Args, unknown>,
  args: Args,
  credential: Credential = { flavor: "none" },
): Uint8Array {
  const writer = new XdrWriter();
  encodeCallHeader(writer, xid, procedure, encodeCredential(credential));
  procedure.args.encode(writer, args);
  if (writer.position <= UDP_MESSAGE_STOCK) return writer.view();
  const problem = `the call has ${writer.position} bytes, the limit is ${UDP_MESSAGE_STOCK}`;
  throw new RpcProtocolError("RECORD_TOO_LARGE", `${procedure.name}: ${problem}`);
}

function openSocket(onMessage: (message: Uint8Array, from: RemoteInfo) => void): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = createUdpSocket("0.0.0.0");
    // Reject if binding fails. Later errors affect only one datagram each, and are ignored.
    socket.on("error", reject);
    socket.on("message", onMessage);
    socket.bind({ port: 0, exclusive: true }, () => {
      socket.setBroadcast(true);
      setReceiveBuffer(socket);
      resolve(socket);
    });
  });
}

/** Sends the message to every address. Rejects only if no send succeeds. */
async function sendToAll(
  socket: Socket,
  message: Uint8Array,
  addresses: readonly string[],
  port: number,
  name: string,
): Promise<void> {
  const errors = await Promise.all(
    addresses.map(
      (address) => new Promise<Error | null>((resolve) => socket.send(message, port, address, resolve)),
    ),
  );
  if (errors.includes(null)) return;
  const problem =
    errors.length === 0
      ? "no network interface has a broadcast address; set the addresses option"
      : `cannot send to ${addresses.join(", ")}: ${describeSystemError(errors[0])}`;
  throw new RpcTransportError("CONNECT_FAILED", `${name}: ${problem}`, false, errors[0]);
}
