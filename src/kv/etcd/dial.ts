import dns from "node:dns";
import { connect, isIP, type LookupFunction, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { ADDRESS_TIMEOUT_MS } from "./policy.ts";

/** The certificates and private key for connections to etcd, in PEM format. */
export interface EtcdTls {
  /** The CAs to trust. The default is Node's built-in list. */
  readonly ca?: Buffer | undefined;
  readonly cert?: Buffer | undefined;
  readonly key?: Buffer | undefined;
  /** Reads the files again. Returns undefined if they are unchanged or unusable. */
  readonly renewed?: () => EtcdTls | undefined;
}

/**
 * Opens a socket for HTTP/2 to `http://host:port` or `https://host:port`.
 * @param rotation  how many of the name's addresses to skip, so that successive connections reach different members
 */
export function dial(url: string, { ca, cert, key }: EtcdTls, rotation: number): Socket {
  const { protocol, hostname, port } = new URL(url);
  const isSecure = protocol === "https:";
  const host = hostname.replace(/^\[|\]$/g, "");
  const options = {
    host,
    port: Number(port) || (isSecure ? 443 : 80),
    lookup: rotatedLookup(rotation),
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
  };
  if (!isSecure) return connect(options);
  // RFC 6066 §3 forbids an address as the server name.
  const name = isIP(host) === 0 ? { servername: host } : {};
  return connectTls({ ...options, ...name, ca, cert, key, ALPNProtocols: ["h2"] });
}

function rotatedLookup(rotation: number): LookupFunction {
  return (host, _options, callback) => {
    dns.promises.lookup(host, { all: true }).then(
      (addresses) => {
        const first = rotation % addresses.length;
        callback(null, [...addresses.slice(first), ...addresses.slice(0, first)]);
      },
      (error: NodeJS.ErrnoException) => callback(error, []),
    );
  };
}
