/** Serves ECHO on an inherited TCP socket (3), UDP socket (4) and Unix-domain socket (5), and prints the addresses. */
import { RpcServer } from "../../../src/oncrpc/index.ts";
import { echoService } from "../../support/echo-service.ts";

const server = new RpcServer({ services: [echoService()] });
const tcp = await server.listen({ fd: 3 });
const udp = await server.listenUdp({ fd: 4 });
await server.listenUnix({ fd: 5 });
process.on("SIGUSR2", () => void server.close());
console.log(JSON.stringify({ tcp, udp }));
