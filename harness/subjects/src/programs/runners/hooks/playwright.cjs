// @ts-check
// A reporter for Playwright, whose own reports do not distinguish the error of a fixture from a failed test.
const report = require("./report.cjs");

/** @typedef {{message?: string, value?: string, stack?: string}} Failure */
/** @typedef {{title: string, category: string, error?: Failure, steps: Step[]}} Step */
/** @typedef {{status: string, errors: Failure[], steps: Step[]}} Result */
/** @typedef {{id: string, titlePath: () => string[], outcome: () => string}} Test */
/** @typedef {{dependencies: string[], teardown?: string}} Project */

const ASSERTION = /^AssertionError|^(Error: )?expect\(/m;
const OUTSIDE_TEST = /^.*(worker process exited unexpectedly|while running "\w+" hook|" hook timeout|Tearing down ")/;

/** @type {(error: Failure) => string} */
const describe = (error) => require("util").stripVTControlCharacters(error.message ?? error.value ?? "");

/** @type {(step: Step) => Step[]} */
const flatten = (step) => [step, ...step.steps.flatMap(flatten)];

/** @type {(result: Result, isFixture: boolean) => Failure | undefined} Finds an assertion or an error of the test's body. */
function findFailure({ errors, steps }, isFixture) {
  const hookSteps = steps.filter((step) => step.category === "hook").flatMap(flatten);
  const hasRun = !isFixture && !steps.some((step) => step.title === "Before Hooks" && step.error);
  return errors.find((error) => {
    const sources = hookSteps.filter((step) => step.error && step.error.stack === error.stack);
    const isAssertion = ASSERTION.test(describe(error)) || sources.some((step) => step.category === "expect");
    // The body runs before the remaining hooks, so its error is the first.
    return isAssertion || (hasRun && error === errors[0] && sources.length === 0 && !OUTSIDE_TEST.test(describe(error)));
  });
}

module.exports = class {
  /** @type {(string | undefined)[]} The projects that set up or tear down other projects. */
  fixtures = [];

  printsToStdio() {
    return false;
  }

  /** @type {(config: unknown, root: {suites: {project: () => Project}[]}) => void} */
  onBegin(_config, root) {
    this.fixtures = root.suites.flatMap((suite) => [...suite.project().dependencies, suite.project().teardown]);
    ["suite", "began"].forEach((event) => report(event, `${process.pid}`));
  }

  /** @type {(test: Test & {retries: number, results: Result[]}, result: Result) => void} */
  onTestEnd(test, result) {
    const name = test.titlePath().filter(Boolean).join(" › ");
    const isFixture = this.fixtures.includes(test.titlePath()[1]);
    if (test.outcome() !== "unexpected") {
      if (!isFixture) report(result.status === "passed" ? "passed" : "skipped", test.id);
    } else if (test.results.length <= test.retries) {
      report("began", test.id);
      return;
    } else if (result.status === "passed") {
      report("failed", name, "the test passed, but it was expected to fail");
    } else {
      const failure = test.results.map((attempt) => findFailure(attempt, isFixture)).find(Boolean);
      report(failure ? "failed" : "broken", name, describe(failure ?? result.errors[0] ?? {}));
    }
    report("finished", test.id);
  }

  /** @type {(error: Failure) => void} */
  onError(error) {
    if (ASSERTION.test(describe(error))) report("failed", "an assertion outside the tests", describe(error));
    else report("error", "", describe(error));
  }

  /** @type {(result: {status: string}) => void} */
  onEnd({ status }) {
    if (["passed", "failed"].includes(status)) report("finished", `${process.pid}`);
  }
};
