/** The procedure numbers of rpcbind. A procedure has the same number in every version that includes it. */
export const Proc = {
  NULL: 0,
  SET: 1,
  UNSET: 2,
  /** GETPORT in version 2. */
  GETADDR: 3,
  DUMP: 4,
  /** BCAST in version 4. */
  CALLIT: 5,
  GETTIME: 6,
  UADDR2TADDR: 7,
  TADDR2UADDR: 8,
  GETVERSADDR: 9,
  INDIRECT: 10,
  GETADDRLIST: 11,
  GETSTAT: 12,
} as const;
