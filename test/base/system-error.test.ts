import { constants } from "node:os";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { shortageOf } from "../../src/base/shortage.ts";
import { describeSystemError, errnoOf } from "../../src/base/system-error.ts";

const withCode = (message: string, code: string): Error => Object.assign(new Error(message), { code });

test("a known errno is said in words, with its code", () => {
  assert.is(
    describeSystemError(withCode("connect ECONNREFUSED ::1:1", "ECONNREFUSED")),
    "connection refused (ECONNREFUSED)",
  );
  assert.is(
    describeSystemError(withCode("getaddrinfo ENOTFOUND x", "ENOTFOUND")),
    "no such host (ENOTFOUND)",
  );
});

test("an error for several addresses is described by its first part", () => {
  const parts = [
    withCode("connect ECONNREFUSED ::1:1", "ECONNREFUSED"),
    withCode("connect EHOSTUNREACH", "EHOSTUNREACH"),
  ];
  assert.is(describeSystemError(new AggregateError(parts)), "connection refused (ECONNREFUSED)");
});

test("any other error is described by its message, and anything else as it is", () => {
  assert.is(describeSystemError(withCode("something new", "ENEW")), "something new");
  assert.is(describeSystemError(withCode("odd", "toString")), "odd");
  assert.is(describeSystemError(new Error("plain")), "plain");
  assert.is(describeSystemError(withCode("", "ENEW")), "ENEW");
  assert.is(describeSystemError("text"), "text");
  assert.is(errnoOf("text"), undefined);
  assert.is(errnoOf(new AggregateError([])), undefined);
});

test("a shortage is recognized by its number if the error does not name it", () => {
  const { EDQUOT, EMFILE, EIO } = constants.errno;
  const unnamed = Object.assign(withCode("write", "UNKNOWN"), { errno: -EDQUOT });
  assert.is(errnoOf(unnamed), "EDQUOT");
  assert.is(shortageOf(unnamed), "space");
  assert.is(shortageOf(Object.assign(new Error("LMDB"), { code: EMFILE })), "files");
  assert.is(shortageOf(Object.assign(new Error("LMDB"), { code: EIO })), undefined);
});

test("a failure keeps its code and text if closing the file fails too", () => {
  const full = Object.assign(new Error("write"), { code: "ENOSPC" });
  const both = new SuppressedError(Object.assign(new Error("close"), { code: "EIO" }), full);
  assert.is(errnoOf(both), "ENOSPC");
  assert.is(describeSystemError(both), describeSystemError(full));
});

test.run();
