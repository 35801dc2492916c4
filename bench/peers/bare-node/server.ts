/**
 * A replicated append without sessions, store, checksums or elections: `server.js FILE PORT [FOLLOWER_PORT…]`.
 * The server that is given followers is the leader.
 */
import { connect, createServer, type Socket } from "node:net";
import { CircularLog } from "./circular-log.ts";
import { countFrame, countIn, frameReader, HEADER_BYTES } from "./frames.ts";

/** Returns the handler of the leader's connection. It acknowledges the number of batches on disk. */
function follow(file: string): (socket: Socket) => void {
  let leader: Socket;
  const log = new CircularLog(file, (batches) => leader.write(countFrame(batches)));
  return (socket) => {
    leader = socket;
    socket.on(
      "data",
      frameReader((batch) => log.append([batch])),
    );
  };
}

/** Returns the handler of a client's connection, of which there is one at a time. Replies keep the requests' order. */
function lead(file: string, followerPorts: readonly number[]): (socket: Socket) => void {
  /** The number of batches on each of the three disks. */
  const synced = [0, 0, 0];
  /** The replies to each batch that is not committed yet. */
  const uncommitted: Buffer[] = [];
  let committed = 0;
  let client: Socket;
  let clientRequests = 0;
  let requests: Buffer[] = [];

  const onSynced = (disk: number, batches: number): void => {
    synced[disk] = batches;
    const onTwoDisks = synced.toSorted((a, b) => a - b)[1]!;
    if (onTwoDisks === committed) return;
    client.write(Buffer.concat(uncommitted.splice(0, onTwoDisks - committed)));
    committed = onTwoDisks;
  };
  const log = new CircularLog(file, (batches) => onSynced(0, batches));
  const followers = followerPorts.map((port, at) =>
    connect({ host: "127.0.0.1", port, noDelay: true }).on(
      "data",
      frameReader((frame) => onSynced(at + 1, countIn(frame))),
    ),
  );
  const replicate = (): void => {
    const header = Buffer.allocUnsafe(HEADER_BYTES);
    header.writeUInt32BE(requests.reduce((sum, request) => sum + request.length, 0));
    const batch = [header, ...requests];
    for (const follower of followers) {
      follower.cork();
      for (const buffer of batch) follower.write(buffer);
      follower.uncork();
    }
    log.append(batch);
    uncommitted.push(Buffer.concat(requests.map(() => countFrame(++clientRequests))));
    requests = [];
  };
  const onRequest = (request: Buffer): void => {
    if (requests.push(request) === 1) setImmediate(replicate);
  };
  return (socket) => {
    client = socket;
    clientRequests = 0;
    socket.on("data", frameReader(onRequest));
  };
}

const file = process.argv[2]!;
const [port, ...followerPorts] = process.argv.slice(3).map(Number);
const onConnection = followerPorts.length === 0 ? follow(file) : lead(file, followerPorts);
createServer({ noDelay: true }, onConnection).listen(port, "127.0.0.1", () => console.log("listening"));
