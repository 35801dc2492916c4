/** Keeps method names stable, and generates servers in Python and Go. */
import assert from "node:assert/strict";
import { type CompileOptions, compile } from "sundial-kv/rpcgen";

const SHOP = `program SHOP {
  version SHOP_V1 {
    int SHOP_ITEM_COUNT(void) = 1;
    int SHOP_ITEM_PRICE(int) = 2;
  } = 1;
} = 0x20000042;`;

export function useMethodPrefixes(): void {
  const options: CompileOptions = { methodPrefixes: ["SHOP_"] };
  assert.match(compile(SHOP, options), /\bitemCount\(/);
  assert.doesNotMatch(compile(SHOP), /\bitemCount\(/);
}

export function useServerTargets(): void {
  const services = [
    ["python", /\bshop_v1_service\(/],
    ["go", /ShopV1Service\(/],
  ] as const;
  for (const [target, service] of services) {
    assert.match(compile(SHOP, { target, server: true }), service);
    assert.doesNotMatch(compile(SHOP, { target }), service);
  }
}
