import type { IncomingHttpHeaders } from "node:http";
import { Problem } from "./problem.ts";
import { isLocalName } from "./server.ts";

/**
 * A page from elsewhere can make its visitor's browser send requests here, with the visitor's certificate too. The
 * browser says so. A page can also point its own name at this address (DNS rebinding), which only the name reveals.
 *
 * @param names  in lower case; undefined: TLS makes sure of the name
 * @throws Problem
 */
export function refuseForeignPages(headers: IncomingHttpHeaders, names: readonly string[] | undefined): void {
  const { host = "", origin, "sec-fetch-site": site = "none" } = headers;
  if (
    (site !== "none" && site !== "same-origin") ||
    (origin !== undefined && origin.replace(/^https?:\/\//, "") !== host)
  )
    throw new Problem("DENIED", "cross-origin requests are not allowed");
  if (
    names === undefined ||
    host === "" ||
    isLocalName(host) ||
    names.includes(host.replace(/\.?(:\d+)?$/, "").toLowerCase())
  )
    return;
  throw new Problem(
    "DENIED",
    `the host name ${host} is not allowed; use the server's IP address, or add the name to --http-names`,
  );
}
