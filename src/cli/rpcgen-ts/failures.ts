import { type Diagnostic, RpcgenError } from "../../rpcgen/index.ts";

/** Collects the errors of `.x` files that are compiled together. It prints each once, followed by suggested flags. */
export class Failures {
  private readonly messages: string[] = [];
  private readonly reported = new Set<Diagnostic>();
  private readonly flags = new Set<string>();

  get isEmpty(): boolean {
    return this.messages.length === 0;
  }

  add(message: string): void {
    this.messages.push(message);
  }

  addErrors({ source, diagnostics, flags }: RpcgenError): void {
    const fresh = diagnostics.filter((diagnostic) => !this.reported.has(diagnostic));
    for (const diagnostic of fresh) this.reported.add(diagnostic);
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

  /** Suggests the flags that would define the missing names, on one line for copying. */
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
