/**
 * Compares import names as Biome's organizeImports does, so that it leaves generated code unchanged. Underscores come
 * first, then digits in numeric order, then letters in alphabetical order with the capital first.
 */
export function inOrder(one: string, other: string): number {
  const ones = partsOf(one);
  const others = partsOf(other);
  for (const [index, part] of ones.entries()) {
    const otherPart = others[index];
    if (otherPart === undefined) return 1;
    const difference = compareParts(part, otherPart);
    if (difference !== 0) return difference;
  }
  return ones.length - others.length;
}

/** Splits a name into runs of digits and single other characters. */
function partsOf(name: string): readonly string[] {
  return name.match(/[0-9]+|[^0-9]/g) ?? [];
}

function compareParts(one: string, other: string): number {
  if (one === other) return 0;
  if (one === "_" || other === "_") return one === "_" ? -1 : 1;
  if (/^[0-9]/.test(one) && /^[0-9]/.test(other)) return Number(one) - Number(other);
  return compareTexts(one.toLowerCase(), other.toLowerCase()) || compareTexts(one, other);
}

function compareTexts(one: string, other: string): number {
  return one < other ? -1 : Number(one > other);
}
