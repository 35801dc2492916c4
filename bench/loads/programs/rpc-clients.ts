/** Clients of spec.x in TypeScript. ../clients.ts describes the commands. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RpcClient, tcpTransport, tlsTransport } from "../../../src/oncrpc/index.ts";
import {
  SPEC,
  SPEC_V1,
  SpecV1Client,
  Way,
} from "../../../test/system/clients/server-specification/gen/spec.ts";
import { answerCommands, type Call } from "./answer-commands.ts";

const WAYS: Readonly<Record<string, Way>> = { sleep: Way.SLEEP, relay: Way.RELAY, meet: Way.MEET };
const [address = "", , , certs] = process.argv.slice(2);
const server = { host: "127.0.0.1", port: Number(address.split(":")[1]) };
const transport = certs
  ? tlsTransport(server, { prog: SPEC, vers: SPEC_V1, ca: readFileSync(join(certs, "ca.crt")) })
  : tcpTransport(server);

function connect(): Call {
  const spec = new SpecV1Client(new RpcClient(transport, { recordLimitBytes: 128 << 20 }));
  const sizeAfter = async (
    operation: string,
    data: Buffer<ArrayBuffer>,
    parties: number,
  ): Promise<number> => {
    if (operation === "get") return (await spec.zeros(data.length)).length;
    return operation === "put" ? spec.size(data) : spec.work({ how: WAYS[operation]!, parties, data });
  };
  return async (operation, data, _number, parties) => {
    if ((await sizeAfter(operation, data, parties)) !== data.length) throw new Error("the size is wrong");
  };
}

await answerCommands(connect);
