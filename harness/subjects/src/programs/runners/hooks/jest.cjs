// @ts-check
// A reporter for Jest that reports each test when it ends.
const { relative } = require("path");
const report = require("./report.cjs");

/** @typedef {{path: string}} File */
/** @typedef {{status: string, fullName: string, failureMessages: string[], failureDetails?: any[], invocations?: number}} Result */

/** @type {(file: File, result: Result) => void} */
function reportTest(file, { status, fullName, failureMessages, failureDetails, invocations = 1 }) {
  const name = `${relative("", file.path)} > ${fullName}`;
  const message = (failureMessages[0] ?? "").split(/\n\s+at /)[0];
  if (invocations > 1) report("retried", name);
  if (failureDetails?.[0]?.isFromFixture) report("error", name, message);
  else report(["passed", "failed"].includes(status) ? status : "skipped", name, message);
}

module.exports = class {
  onRunStart() {
    report("began", `${process.pid}`);
  }

  onRunComplete() {
    report("finished", `${process.pid}`);
  }

  /** @type {(file: File, result: Result) => void} */
  onTestCaseResult(file, result) {
    reportTest(file, result);
  }

  /** @type {(file: File, result: {testResults: Result[], testExecError?: Error}) => void} */
  onTestFileResult(file, { testResults, testExecError }) {
    testResults.forEach((result) => reportTest(file, result));
    if (testExecError) report("error", relative("", file.path), testExecError.message || testExecError.stack);
  }
};
