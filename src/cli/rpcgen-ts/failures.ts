import { type Diagnostic, RpcgenError } from "../../rpcgen/index.ts";

/**
 * What is wrong with `.x` files that were compiled together: each error once, and at the end what would help.
 */
export class Failures {
  private readonly messages: string[] = [];
  private readonly told = new Set<Diagnostic>();
  private readonly flags = new Set<string>();

  get isEmpty(): boolean {
    return this.messages.length === 0;
  }

  add(message: string): void {
    this.messages.push(message);
  }

  addErrors({ source, diagnostics, flags }: RpcgenError): void {
    const fresh = diagnostics.filter((diagnostic) => !this.told.has(diagnostic));
    for (const diagnostic of fresh) this.told.add(diagnostic);
    for (const flag of flags) this.flags.add(flag);
    this.add(
      fresh.length > 0
        ? new RpcgenError(source, fresh).message
        : `${source.name}: not compiled, because of errors above`,
    );
  }

  toString(): string {
    return [...this.messages, ...this.advice()].join("\n\n");
  }

  /** One line with all flags that are missing, to be copied. */
  private advice(): string[] {
    if (this.flags.size === 0) return [];
    const flags = [...this.flags].sort().join(" ");
    const lines = [
      "If the undefined names come from a C header or another file, add these flags:",
      `  ${flags}`,
    ];
    if (flags.includes("=VALUE")) lines.push("Replace VALUE with a number.");
    if (flags.includes("=TYPE")) {
      lines.push(
        "Replace TYPE with a type such as u_int or 'unsigned hyper'. For other types, use --import NAME=MODULE instead.",
      );
    }
    return [lines.join("\n")];
  }
}
