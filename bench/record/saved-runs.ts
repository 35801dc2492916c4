import { hash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Comparison } from "../harness/comparison.ts";
import type { Section } from "./sections.ts";

/** What all figures of a recording have in common. */
export interface Conditions {
  readonly commit: string;
  readonly machine: readonly string[];
}

/** One completed run of a section's command. */
export interface Run {
  /** As in 2026-12-20. */
  readonly date: string;
  readonly output: string;
  readonly results: readonly Comparison[];
  /** The versions and settings that the figures depend on. */
  readonly measured: readonly string[];
}

/** Keeps each completed run in a file, so that a recording can resume. Runs under other conditions are never used. */
export class SavedRuns {
  private readonly directory: string;

  constructor(parent: string, { commit, machine }: Conditions) {
    this.directory = join(parent, `record-${commit}-${hash("sha256", machine.join()).slice(0, 8)}`);
    mkdirSync(this.directory, { recursive: true });
  }

  of(section: Section): Run[] {
    const path = this.pathOf(section);
    return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : [];
  }

  isComplete(section: Section): boolean {
    return this.of(section).length >= (section.runs ?? 1);
  }

  add(section: Section, run: Run): void {
    const path = this.pathOf(section);
    writeFileSync(`${path}.new`, JSON.stringify([...this.of(section), run], null, 2), { flush: true });
    renameSync(`${path}.new`, path);
  }

  private pathOf({ name }: Section): string {
    return join(this.directory, `${name}.json`);
  }
}
