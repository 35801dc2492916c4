import { readFileSync } from "node:fs";

/** Where a system lists the names of RPC programs (rpc(5)). */
const NAMES_FILE = "/etc/rpc";

/** Common programs and their assigned numbers (RFC 5531 §8.5), for systems without /etc/rpc. */
const WELL_KNOWN = `
portmapper 100000 portmap sunrpc rpcbind
rstatd 100001
rusersd 100002
nfs 100003
ypserv 100004
mountd 100005 mount showmount
ypbind 100007
walld 100008
yppasswdd 100009
rquotad 100011
sprayd 100012
nlockmgr 100021
status 100024
nfs_acl 100227
`;

/** Maps RPC program numbers to names and back. */
export class ProgramNames {
  private readonly names = new Map<number, string>();
  private readonly numbers = new Map<string, number>();

  /** Parses the format of /etc/rpc. Each line has a name, a number and any aliases, and `#` begins a comment. */
  constructor(text: string) {
    for (const line of text.split("\n")) {
      const [name, number, ...aliases] = line.replace(/#.*/, "").trim().split(/\s+/);
      if (name === undefined || number === undefined || !/^\d+$/.test(number)) continue;
      if (!this.names.has(Number(number))) this.names.set(Number(number), name);
      for (const one of [name, ...aliases]) if (!this.numbers.has(one)) this.numbers.set(one, Number(number));
    }
  }

  /** Loads the names from /etc/rpc, or uses a built-in list of common programs if that file cannot be read. */
  static ofSystem(path: string = NAMES_FILE): ProgramNames {
    try {
      return new ProgramNames(readFileSync(path, "utf8"));
    } catch {
      return new ProgramNames(WELL_KNOWN);
    }
  }

  nameOf(prog: number): string | undefined {
    return this.names.get(prog);
  }

  /** The number of a program by one of its names. */
  numberOf(name: string): number | undefined {
    return this.numbers.get(name);
  }
}
