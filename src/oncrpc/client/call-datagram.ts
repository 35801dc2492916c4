/** Sends datagrams to one address of a server. */
export interface DatagramSocket {
  send(message: Uint8Array, onSent: (error: Error | null) => void): void;
  close(): void;
}

/** The retransmission state of a UDP call. The same bytes are resent until a reply arrives. */
export interface CallDatagram {
  readonly bytes: Uint8Array;
  /** The socket calls this with the result of sending the message. */
  readonly onSent: (error: Error | null) => void;
  /** The number of times that the message has been sent. */
  sends: number;
  /** How many sends failed with "port unreachable". They do not lengthen the retransmission delay. */
  refusals: number;
  /** The time of the next retransmission, from `performance.now()`. */
  nextMs: number;
  /** The socket that last sent the message. */
  via: DatagramSocket | undefined;
}
