// @ts-check
// A reporter for Vitest, whose JUnit report does not distinguish the error of a fixture from a failed test.
const report = require("./report.cjs");

/** @typedef {{state: string, errors?: Error[], hooks?: Record<string, string>}} Result */
/** @typedef {{name: string, tasks?: Task[], result?: Result}} Task A file, a group or a test. */

/** @type {(task: Task, name: string) => void} */
function reportTask({ tasks, result }, name) {
  tasks?.forEach((task) => reportTask(task, `${name} > ${task.name}`));
  if (result?.state !== "fail") {
    if (!tasks) report(result?.state === "pass" ? "passed" : "skipped", name);
    return;
  }

  const { errors = [], hooks = {} } = result;
  // A fixture that throws stays in the state `run`.
  const isInTest = !tasks && hooks.beforeEach !== "run" && (hooks.afterEach !== "run" || errors.length > 1);
  const isFailure = isInTest || errors.some((error) => error.name === "AssertionError");
  if (!tasks || errors.length > 0) report(isFailure ? "failed" : "error", name, errors[0]?.message);
}

module.exports = class {
  /** @type {(files?: Task[]) => void} Vitest calls this up to version 3. */
  onFinished(files = []) {
    report("suite");
    files.forEach((file) => reportTask(file, file.name));
  }

  /** @type {(modules: {task: Task}[]) => void} */
  onTestRunEnd(modules) {
    this.onFinished(modules.map(({ task }) => task));
  }
};
