/** A program version on one transport. rpcbind stores one registration for each such combination. */
export interface BoundProgram {
  readonly prog: number;
  readonly vers: number;
  /** The transport: `tcp`, `udp`, `tcp6`, `udp6` or `local` (RFC 5665 §5.1). */
  readonly netid: string;
}

/** A registered program, with its address and owner. */
export interface Registration extends BoundProgram {
  /** The universal address; see `parseUniversalAddress`. Version 2 reports every host as 0.0.0.0. */
  readonly address: string;
  /** The owner as rpcbind reports it: `superuser`, a user ID or `unknown`. */
  readonly owner: string;
}

/** One of the addresses of a program. */
export interface TransportAddress {
  readonly address: string;
  readonly netid: string;
  /** Whether the transport is connectionless or connection-oriented, as an `RPCB_TPI_…` constant. */
  readonly semantics: number;
  /** The protocol family: `inet`, `inet6` or `loopback`. */
  readonly family: string;
  /** The protocol: `tcp`, `udp`, or `-` for a Unix-domain socket. */
  readonly protocol: string;
}

/** A program's reply to a call that rpcbind forwarded. */
export interface PassedReply<Result> {
  /** Universal address of the program. */
  readonly address: string;
  readonly result: Result;
}
