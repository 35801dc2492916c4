import { voidCodec } from "../../xdr/index.ts";
import type { VersionRange } from "../errors.ts";
import type { RpcService, ServiceProcedure } from "../procedure.ts";

// biome-ignore lint/suspicious/noExplicitAny: the rows differ in their types; each is consistent in itself
export type DispatchRow = ServiceProcedure<any, any>;

/** One version of a program. */
export interface DispatchVersion {
  readonly prog: number;
  readonly vers: number;
  readonly handlers: object | undefined;
  readonly rows: ReadonlyMap<number, DispatchRow>;
}

interface Program {
  readonly range: VersionRange;
  readonly versions: ReadonlyMap<number, DispatchVersion>;
}

/** Maps program, version and procedure numbers to handlers. */
export class DispatchTable {
  private readonly programs = new Map<number, Program>();
  /** Caches the last lookup, because nearly all calls go to the same version of the same program. */
  private latest: DispatchVersion | undefined;

  /** @throws RangeError when two services have the same program and version */
  constructor(services: readonly RpcService[]) {
    for (const service of services) this.add(service);
  }

  /** Returns the procedures of a program version, or undefined if it is not served. */
  version(prog: number, vers: number): DispatchVersion | undefined {
    const { latest } = this;
    if (latest !== undefined && latest.prog === prog && latest.vers === vers) return latest;
    const found = this.programs.get(prog)?.versions.get(vers);
    if (found !== undefined) this.latest = found;
    return found;
  }

  /** Returns the lowest and highest version of a program, or undefined if the program is not served. */
  versionRange(prog: number): VersionRange | undefined {
    return this.programs.get(prog)?.range;
  }

  private add(service: RpcService): void {
    const { prog, vers, name, handlers } = service;
    const others = this.programs.get(prog)?.versions ?? new Map<number, DispatchVersion>();
    if (others.has(vers)) throw new RangeError(`${name}: program ${prog} version ${vers} is served twice`);
    const rows = new Map<number, DispatchRow>(service.procedures);
    if (!rows.has(0)) rows.set(0, nullRow(service));
    const versions = new Map([...others, [vers, { prog, vers, handlers, rows }]]);
    const numbers = [...versions.keys()];
    this.programs.set(prog, {
      range: { low: Math.min(...numbers), high: Math.max(...numbers) },
      versions,
    });
  }
}

/** Creates the default procedure 0, which does nothing and serves for pings and measurements (RFC 5531 §12.1). */
function nullRow({ name, prog, vers }: RpcService): DispatchRow {
  return {
    procedure: { name: `${name}_NULL`, prog, vers, proc: 0, args: voidCodec, result: voidCodec },
    handler: () => undefined,
  };
}
