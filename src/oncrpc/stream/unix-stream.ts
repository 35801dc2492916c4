import type { Socket } from "node:net";
import { checkOptions, NO_OPTION_NAMES } from "../../base/options.ts";
import type { ByteStream, ClientTransport } from "./byte-stream.ts";
import { connectSocket } from "./connect-socket.ts";
import { DuplexStream } from "./duplex-stream.ts";
import { markOwn } from "./own-sockets.ts";
import { showPath, unixPathProblem } from "./unix-path.ts";

/** A {@link ByteStream} over a connected Unix-domain socket, whose file is `path`. */
export function unixStream(socket: Socket, path: string): ByteStream {
  return new DuplexStream(socket, "unix", path, true);
}

/** Connects to a local server over the Unix-domain socket at `path`. */
export function unixTransport(path: string): ClientTransport {
  // biome-ignore lint/complexity/noArguments: untyped callers can pass options, but the type must not invite them
  checkOptions(arguments[1], NO_OPTION_NAMES);
  return {
    target: showPath(path),
    connect: async (signal) => {
      const problem = unixPathProblem(path);
      if (problem !== undefined) throw new Error(problem);
      return markOwn(unixStream(await connectSocket({ path }, signal), path));
    },
  };
}
