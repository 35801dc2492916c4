import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Calls, Clients } from "./site.ts";

/** An operator who imports a document with a directory for each tenant, and copies, rolls back and moves it. */
export class BulkCommands implements Clients {
  readonly pids: readonly number[] = [];
  private readonly kvClient: (...args: string[]) => Promise<string>;
  private readonly directory: string;

  constructor(kvClient: (...args: string[]) => Promise<string>, directory: string) {
    this.kvClient = kvClient;
    this.directory = directory;
  }

  async run({ clients, calls: tenants, bytes }: Calls): Promise<string | undefined> {
    if (clients === 0) return undefined;
    try {
      for (const side of ["stage", "prod"])
        await this.kvClient("import", this.writeFile(side, tenants, bytes));
      const { revision } = JSON.parse(await this.kvClient("put", "--output=json", "imported", ""));
      await this.kvClient("cp", "--prefix", "stage/", "prod/", "--batches");
      await this.kvClient("rollback", "--prefix=prod/", `--to=${revision}`);
      await this.kvClient("mv", "--prefix", "stage/", "old/", "--batches");
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  close(): void {}

  /** Writes the keys and marks as lines, which every release can import. */
  private writeFile(side: string, tenants: number, bytes: number): string {
    const pairs = { ".sundial-types": '{"version":"string"}', plan: side.padEnd(bytes), version: "1.10" };
    const lines = Array.from({ length: tenants }, (_, at) =>
      Object.entries(pairs).map(
        ([name, value]) => `${JSON.stringify({ key: `${side}/${100_000 + at}/${name}`, value })}\n`,
      ),
    );
    const path = join(this.directory, `${side}.jsonl`);
    writeFileSync(path, lines.flat().join(""));
    return path;
  }
}
