/** The standard path of rpcbind's Unix-domain socket. */
export const RPCBIND_SOCKET = "/run/rpcbind.sock";
