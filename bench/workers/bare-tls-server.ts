/** A TLS echo server with Node's defaults that requires client certificates: `bare-tls-server.ts PORT CERTS`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createServer } from "node:tls";

const [port, directory] = process.argv.slice(2) as [string, string];
const [ca, cert, key] = ["ca.crt", "server.crt", "server.key"].map((name) =>
  readFileSync(join(directory, name)),
);
createServer({ ca, cert, key, requestCert: true }, (socket) =>
  socket.on("error", () => {}).pipe(socket),
).listen(Number(port), "127.0.0.1", () => console.log("listening"));
