import type { MemberView } from "../../../kv/front/diagnosis/cluster-view.ts";
import { KvStanding } from "../../../kv/gen/kv.ts";
import { reportJson, statusTable } from "./status-table.ts";
import type { Table } from "./table.ts";

const STANDINGS: Readonly<Record<KvStanding, string | undefined>> = {
  [KvStanding.KV_VOTER]: undefined,
  [KvStanding.KV_LEARNER]: "learner",
  [KvStanding.KV_JOINING]: "joining",
};

/** A row for each member of a cluster. */
export function clusterTable(views: readonly MemberView[]): Table {
  const { titles, rows } = statusTable(views.map(({ report }) => report));
  return {
    titles,
    rows: rows.map(([server, address, role, ...rest], at) => {
      const { seat, report } = views[at]!;
      const standing = report.up && seat !== undefined ? STANDINGS[seat.standing] : undefined;
      return [report.up ? server! : String(seat?.server ?? server), address!, standing ?? role!, ...rest];
    }),
  };
}

export function clusterJson(views: readonly MemberView[]): unknown {
  return views.map(({ seat, report }) =>
    seat === undefined || report.up ? reportJson(report) : { ...reportJson(report), server: seat.server },
  );
}
