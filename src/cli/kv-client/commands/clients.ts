import { sizeText } from "../../../base/size-text.ts";
import { type ListedClient, listClients } from "../../../kv/front/diagnosis/client-list.ts";
import { KV_CLIENTS } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { ClusterSurvey } from "../cluster-survey.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData } from "../data-text.ts";
import { ageText } from "../output/age-text.ts";
import { render } from "../output/output-format.ts";

const TITLES = [
  "USER",
  "ADDRESS",
  "TLS",
  ">RPC",
  ">HTTP",
  ">WATCHES",
  ">WAITERS",
  ">CALLS/S",
  ">BYTES/S",
  ">REFUSED",
  "EXPIRES",
  "SEEN",
];

export async function clients(context: CommandContext): Promise<void> {
  const { io, options, note } = context;
  const { members } = await new ClusterSurvey(context).take();
  const list = await listClients(members, (address) =>
    context.link(address).call(KV_CLIENTS, undefined, { timeoutMs: options.timeout }),
  );
  const { unknown, omitted } = list;
  const denial = unknown.find(({ isDenied }) => isDenied);
  if (denial !== undefined) throw new CommandFailure(ExitCode.REFUSED, denial.reason, "DENIED");
  for (const { address, reason } of unknown) await note(`the clients of ${address} are unknown: ${reason}`);
  if (unknown.length === members.length)
    throw new CommandFailure(ExitCode.UNAVAILABLE, "no server has listed its clients");
  const text = await render(options.output, {
    json: () => ({ ...list, unknown: unknown.map(({ address, reason }) => ({ address, reason })) }),
    table: () => ({ titles: TITLES, rows: list.clients.map(rowOf) }),
  });
  await io.stdout.write(text);
  if (omitted > 0) await note(`the servers have left out ${omitted} of their least busy clients`);
}

function rowOf(client: ListedClient): string[] {
  const { certificateEndMs, absentMs } = client;
  return [
    formatData(Buffer.from(client.user), false) || "-",
    client.address,
    client.tls ? "yes" : "no",
    String(client.rpcConnections),
    String(client.httpConnections),
    String(client.watches),
    String(client.lockWaiters),
    client.callsPerSecond.toFixed(1),
    sizeText(Math.round(client.bytesPerSecond), ""),
    String(client.refusals),
    certificateEndMs === null ? "-" : `${new Date(certificateEndMs).toISOString().slice(0, 16)}Z`,
    absentMs === 0 ? "now" : `${ageText(absentMs)} ago`,
  ];
}
