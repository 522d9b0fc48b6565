// @ts-check
// Bun reports the error of a fixture as a failure of its test, and it has no interface for reporters.
// This file prints a line when the body of a test throws. `failures.rs` reads that line.
"use strict";
const { writeSync } = require("fs");

const MODIFIERS = ["concurrent", "concurrentIf", "each", "if", "only", "serial", "serialIf", "skipIf", "todoIf"];

/** @type {(error?: unknown) => unknown} */
function announce(error) {
  writeSync(2, "\nhearsay: the body of the test threw\n");
  return error;
}

/** @type {(body: Function) => Function} */
function observeBody(body) {
  /** @type {(this: unknown, ...values: any[]) => unknown} */
  const observed = function (...values) {
    const done = values.at(-1);
    if (typeof done === "function" && /^(bound )?done$/.test(done.name)) {
      values[values.length - 1] = (/** @type {unknown} */ error) => done(error && announce(error));
    }
    let hasReturned = false;
    try {
      const result = body.apply(this, values);
      hasReturned = true;
      return result instanceof Promise ? result.catch((error) => Promise.reject(announce(error))) : result;
    } finally {
      // Throwing the error again would replace the location that Bun prints.
      if (!hasReturned) announce();
    }
  };
  // The number of parameters decides whether Bun passes `done`.
  return Object.defineProperty(observed, "length", { value: body.length });
}

/** @type {(define: any) => any} Wraps `test`, or a variant such as `test.each(rows)`. */
const observe = (define) =>
  new Proxy(define, {
    get(_, key) {
      const member = define[key];
      // A method needs the original object. A variant has no such need, and binding would remove its own variants.
      const bound = typeof member === "function" && !("each" in member) ? member.bind(define) : member;
      return member && MODIFIERS.includes(String(key)) ? observe(bound) : bound;
    },
    apply(_, _this, [first, ...rest]) {
      // This tail call lets Bun record the line of the caller.
      if (rest.length > 0) return define(first, ...rest.map((it) => (typeof it === "function" ? observeBody(it) : it)));
      const variant = define(first);
      return variant && observe(variant);
    },
  });

const runner = require(/** @type {string} */ ("bun:test"));
const observed = { test: observe(runner.test), it: observe(runner.it) };
Object.assign(runner, observed);
// The project's own preload runs first, and its import has already copied the exports.
runner.mock.module("bun:test", () => ({ ...runner, default: runner }));
