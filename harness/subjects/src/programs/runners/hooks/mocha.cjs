// @ts-check
// Observes the events of Mocha's runner. Mocha allows only one reporter, which belongs to the project.
const { EventEmitter } = require("events");
const report = require("./report.cjs");

/** @typedef {{type?: string, fullTitle: () => string}} Runnable */

/** @type {(hasAssertion: (error: unknown) => boolean) => void} */
module.exports = (hasAssertion) => {
  /** @type {Record<string | symbol, (test: Runnable, error?: any) => void>} */
  const observers = {
    start: () => ["suite", "began"].forEach((event) => report(event, `${process.pid}`)),
    end: () => report("finished", `${process.pid}`),
    pass: (test) => report("passed", test.fullTitle()),
    pending: (test) => report("skipped", test.fullTitle()),
    fail: (test, error) => {
      // In parallel mode, the error is a copy that has lost its class.
      const isFailure = test.type === "test" || hasAssertion(error) || error?.name === "AssertionError";
      report(isFailure ? "failed" : "error", test.fullTitle(), `${error?.name ?? "Error"}: ${error?.message}`);
    },
  };

  /** @type {any} */
  const prototype = EventEmitter.prototype;
  const emit = prototype.emit;
  prototype.emit = function (/** @type {string | symbol} */ event, /** @type {any[]} */ ...values) {
    if (this?.runSuite && this.grepTotal) observers[event]?.(values[0], values[1]);
    return emit.call(this, event, ...values);
  };
};
