import type { AddressInfo } from "node:net";
import { formatAddress, type HostPort } from "../address.ts";
import type { OnConnectionError } from "../contain.ts";
import type { ByteStream } from "./byte-stream.ts";
import { type ListenAddress, type Listener, listenSocket } from "./listener.ts";
import { type TcpOptions, tcpStream } from "./tcp-stream.ts";

/**
 * Listens on a TCP port, and hands each connection to `accept`.
 * @throws RpcTransportError `LISTEN_FAILED`
 */
export async function listenTcp(
  { host, port, ipv6Only = false }: ListenAddress,
  accept: (stream: ByteStream) => void,
  onError?: OnConnectionError,
  options?: TcpOptions,
): Promise<Listener<HostPort>> {
  const server = await listenSocket(
    { host, port, ipv6Only },
    formatAddress(host, port),
    (socket) => accept(tcpStream(socket, options)),
    onError,
  );
  const { address, port: realPort } = server.address() as AddressInfo;
  return { address: { host: address, port: realPort }, close: () => server.close() };
}
