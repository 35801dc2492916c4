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
  /** One of `RPCB_TPI_…`. */
  readonly semantics: number;
  /** `inet`, `inet6` or `loopback`. */
  readonly family: string;
  /** `tcp`, `udp`, or `-`. */
  readonly protocol: string;
}

/** A program's reply to a call that rpcbind forwarded. */
export interface PassedReply<Result> {
  /** Universal address of the program. */
  readonly address: string;
  readonly result: Result;
}
