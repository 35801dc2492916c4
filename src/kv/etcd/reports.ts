import { type Reports, reportAnswers } from "../front/reports.ts";
import { type KvHeader, KvStatus } from "../gen/kv.ts";
import type { KvHandlers } from "../protocol/handlers.ts";
import { refusal } from "../protocol/refusal.ts";
import { okWith } from "./answer.ts";
import type { StoredRights } from "./stored-rights.ts";

const RIGHTS_UNKNOWN = refusal(
  KvStatus.KV_UNAVAILABLE,
  "the gateway has not read the permissions from etcd yet",
);

/**
 * Returns the handlers for a gateway's reports, which also work while etcd is down. They name no client until the
 * permissions have been read, because every caller looks like an administrator until then.
 */
export function gatewayReports(
  header: () => KvHeader,
  reports: Reports,
  rights: Pick<StoredRights, "isKnown">,
): ReturnType<typeof reportAnswers> & Pick<KvHandlers, "clients"> {
  const answers = reportAnswers(header, reports);
  return {
    ...answers,
    resources: ({ withHolders }, context) =>
      answers.resources({ withHolders: withHolders && rights.isKnown }, context),
    clients: () => ({
      header: header(),
      result: rights.isKnown ? okWith(reports.clients()) : RIGHTS_UNKNOWN,
    }),
  };
}
