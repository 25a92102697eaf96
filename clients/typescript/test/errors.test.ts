import assert from "node:assert/strict";
import { test } from "node:test";

import { DoNotRetryError, handlerFailure, publicErrorOf, received, RetryLaterError, TroupeError } from "../src/errors.js";

const later = new RetryLaterError(5, "busy");
const gone = new TroupeError("NOT_FOUND", "gone");

test("a failure's text has the causes, the members of a group, and the fields of an object", () => {
  const refused = new AggregateError([new Error("refused A"), new Error("refused B"), new Error("refused B")]);
  const cycle = new Error("a");
  cycle.cause = new Error("b", { cause: cycle });
  const response: Record<string, unknown> = { status: 429, id: 1n, headers: { authorization: "secret" } };
  response.self = response;
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const [thrown, text] of [
    [new TypeError("fetch failed", { cause: refused }), "fetch failed, caused by [refused A; refused B]"],
    [new Error("failed: gone", { cause: gone }), "failed: gone"],
    [cycle, "a, caused by b"],
    [response, "{status: 429, id: 1, headers: ..., self: ...}"],
    [{ message: "declined", cause: "expired" }, "declined, caused by expired"],
    [new Error("a", { cause: proxy }), "a, caused by a value that has no text was thrown"],
  ]) {
    assert.equal(handlerFailure(thrown).error, text);
  }
});

test("an endless chain of causes is cut", () => {
  const endless = (depth: number): Error =>
    Object.defineProperty(new Error(`at the depth of ${depth}`), "cause", { get: () => endless(depth + 1) });
  assert.equal(handlerFailure(endless(0)).error.length, 1024);
});

test("the members of a group decide the code and the retry", () => {
  const of = (...errors: unknown[]) => handlerFailure(new AggregateError(errors, "all"));
  assert.deepEqual(of("bug", gone), { code: 5, error: "all: [bug; gone]" });
  assert.deepEqual(of(gone, later), { code: 14, error: "all: [gone; busy]", retryAfterMs: 5 });
  const nested = new AggregateError([new DoNotRetryError("no")]);
  nested.errors.push(nested);
  assert.deepEqual(of(later, nested), { code: 9, error: "all: [busy; [no]]", noRetry: true });
  const disposal = Object.assign(new Error(), { name: "SuppressedError", error: "not closed", suppressed: later });
  assert.deepEqual(handlerFailure(disposal), { code: 14, error: "[busy; not closed]", retryAfterMs: 5 });
});

test("a cause decides neither the code nor the retry", () => {
  const thrown = new Error("gave up", { cause: later });
  assert.deepEqual(handlerFailure(thrown), { code: 13, error: "gave up, caused by busy" });
});

test("the deciding member of a large group is not cut off", () => {
  const others = Array.from({ length: 200 }, (_, i) => new Error(`connection ${String(i)} was refused`));
  assert.match(handlerFailure(new AggregateError([...others, gone], "all")).error, /^gone, in all: /);
});

test("only the text that a handler chose is public", () => {
  const secret = new Error("hunter2");
  for (const [thrown, text] of [
    [secret, ""],
    [new Error("failed", { cause: gone }), ""],
    [Object.assign(new TroupeError("FAILED_PRECONDITION", "closed"), { cause: secret }), "closed"],
    [new AggregateError([secret, gone], "hunter2"), "gone"],
    [received(new TroupeError("NOT_FOUND", "hunter2")), ""],
    [received(new TroupeError("NOT_FOUND", "gone, caused by hunter2", "APPLICATION"), "gone"), "gone"],
  ]) {
    assert.equal(publicErrorOf(thrown), text);
  }
});
