import { XdrWriter } from "../../xdr/index.ts";

/** The values that a server sends as C does, although they do not fit their XDR types. */
export interface WriterLeniency {
  readonly allowUnknownEnums?: boolean | undefined;
  readonly convertNumbers?: boolean | undefined;
}

/** Creates a writer. The leniency is in subclasses, so that a strict server spends no time on it. */
export function writerWith(leniency: WriterLeniency, capacityBytes: number): XdrWriter {
  const allowUnknownEnums = leniency.allowUnknownEnums === true;
  if (leniency.convertNumbers === true) return new ConvertingWriter(capacityBytes, allowUnknownEnums);
  return allowUnknownEnums ? new AnyEnumWriter(capacityBytes) : new XdrWriter(capacityBytes);
}

/** A writer that accepts every int as a value of an enum. */
class AnyEnumWriter extends XdrWriter {
  override readonly allowsUnknownEnums: boolean = true;
}

/**
 * A writer that converts numbers to their XDR types as an assignment in C does. It still rejects NaN, the infinities and
 * values that are not numbers.
 */
class ConvertingWriter extends XdrWriter {
  override readonly allowsUnknownEnums: boolean;
  private isDiscriminantNext = false;

  constructor(capacityBytes: number, allowsUnknownEnums: boolean) {
    super(capacityBytes);
    this.allowsUnknownEnums = allowsUnknownEnums;
  }

  override discriminant(): this {
    this.isDiscriminantNext = true;
    return this;
  }

  override truncate(position: number): void {
    // The discriminant of a discarded value may have been announced, but never written.
    this.isDiscriminantNext = false;
    super.truncate(position);
  }

  /** An enum is not converted, because it may be a discriminant. */
  override anyEnum(value: number, field?: string): void {
    super.int32(value, field);
  }

  override narrowed(value: number, low: number, high: number): number {
    if (!Number.isFinite(value)) return value;
    const whole = Math.trunc(value);
    if (whole >= low && whole <= high) return whole;
    const unusedBits = high > 0xff ? 16 : 24;
    return low < 0 ? (whole << unusedBits) >> unusedBits : (whole << unusedBits) >>> unusedBits;
  }

  override int32(value: number, field?: string): void {
    super.int32(this.converts(value) ? value | 0 : value, field);
  }

  override uint32(value: number, field?: string): void {
    super.uint32(this.converts(value) ? value >>> 0 : value, field);
  }

  override bool(value: boolean, field?: string): void {
    super.bool(this.converts(value) ? Boolean(value) : value, field);
  }

  override hyper(value: bigint, field?: string): void {
    super.hyper(this.converts(value, "bigint") ? BigInt.asIntN(64, value) : value, field);
  }

  override uhyper(value: bigint, field?: string): void {
    super.uhyper(this.converts(value, "bigint") ? BigInt.asUintN(64, value) : value, field);
  }

  override hyperNumber(value: number, field?: string): void {
    if (this.converts(value)) this.hyper(BigInt(Math.trunc(value)), field);
    else super.hyperNumber(value, field);
  }

  override uhyperNumber(value: number, field?: string): void {
    if (this.isDiscriminantNext) super.uhyperNumber(value, field);
    else this.hyperNumber(value, field);
  }

  override int32Array(values: readonly number[], field?: string): void {
    for (const value of values) this.int32(value, field);
  }

  override uint32Array(values: readonly number[], field?: string): void {
    for (const value of values) this.uint32(value, field);
  }

  /** Whether to convert the value that is being written. Call it once for each value. */
  private converts(value: unknown, type: "number" | "bigint" = "number"): boolean {
    const isDiscriminant = this.isDiscriminantNext;
    this.isDiscriminantNext = false;
    if (isDiscriminant) return false;
    return type === "bigint" ? typeof value === "bigint" : Number.isFinite(value);
  }
}
