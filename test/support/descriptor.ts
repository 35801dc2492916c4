/** Returns the descriptor of a socket or server, for which Node has no public way. */
export function descriptorOf(socket: object): number {
  const udpState = Object.getOwnPropertySymbols(socket).find((key) => key.description === "state symbol");
  return (udpState === undefined ? Reflect.get(socket, "_handle") : Reflect.get(socket, udpState).handle).fd;
}
