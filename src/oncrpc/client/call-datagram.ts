/** Sends datagrams to one address of a server. */
export interface DatagramSocket {
  send(message: Uint8Array, onSent: (error: Error | null) => void): void;
  close(): void;
}

/** The message of a call over UDP, which is sent again, the very same bytes, until there is a reply. */
export interface CallDatagram {
  readonly bytes: Uint8Array;
  /** The socket calls this with the result of sending the message. */
  readonly onSent: (error: Error | null) => void;
  /** How often it was sent. */
  sends: number;
  /** When to send it again, on the clock of `performance.now()`. */
  nextMs: number;
  /** The socket that last sent the message. */
  via: DatagramSocket | undefined;
}
