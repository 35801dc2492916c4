import { formatAddress } from "../../oncrpc/address.ts";
import { RpcTransportError } from "../../oncrpc/errors.ts";
import { CertificateError } from "../platform/certs/errors.ts";
import type { CertifiedTransport } from "../platform/certs/transport.ts";
import type { TransportFactory } from "./client-world.ts";

/**
 * Implements the option `certs`. It works like `certificates`, but loads the TLS code and the files for the first
 * connection, so that a client without TLS starts quickly.
 */
export function certsTransport(directory: string): TransportFactory {
  let factory: TransportFactory | undefined;
  const load = async (): Promise<TransportFactory> => {
    const { certificates } = await import("../platform/certs/transport.ts");
    try {
      factory ??= certificates(directory);
      return factory;
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      throw new RpcTransportError("TLS_FAILED", error.message, false, error);
    }
  };
  return (server): CertifiedTransport => {
    let transport: CertifiedTransport | undefined;
    return {
      target: formatAddress(server.host, server.port),
      async connect(signal, timeoutMs, onStep) {
        transport ??= (await load())(server);
        return transport.connect(signal, timeoutMs, onStep);
      },
      ownCertificate: {
        presented: () => transport?.ownCertificate?.presented(),
        isReplaced: (chain) => transport?.ownCertificate?.isReplaced(chain) ?? false,
      },
    };
  };
}
