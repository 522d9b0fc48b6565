// @ts-check
// Observes the events that a test file sends to `node --test`. A reporter would miss failures at SIGTERM, because
// the runner holds back the events of a file until all earlier files have ended.
const { relative } = require("path");
const { DefaultSerializer, deserialize } = require("v8");
const report = require("./report.cjs");

const file = relative("", process.argv[1] ?? "");
let hasFailure = false;
/** @type {string[]} The names of the running test and its parents. */
const path = [];
/** @type {Map<string, string>} The full name of each test that has started. */
const names = new Map();
/** @type {Set<string>} The full names of the tests with subtests. Such a test passes even if it skips all of them. */
const parents = new Set();

/** @type {(bytes: Uint8Array) => {failureType?: string, message?: string}} */
function decodeError(bytes) {
  try {
    // The first byte is the type of the encoding.
    const { failureType, message } = deserialize(bytes.subarray(1)).properties;
    return { failureType: failureType?.value, message: message?.value };
  } catch {
    return {};
  }
}

/** @type {(type: string, data: any) => void} */
function observe(type, { name, line, nesting, skip, todo, details }) {
  const id = `${file}:${line} ${name}`;
  if (type === "test:dequeue") {
    path.splice(nesting, Infinity, name);
    names.set(id, path.join(" > "));
    parents.add(path.slice(0, -1).join(" > "));
  }
  const test = `${file} > ${names.get(id) ?? name}`;
  const isTest = details?.type !== "suite";
  report("suite");
  if (type.endsWith("queue")) return report("began", id);
  report("finished", id);

  if (skip || todo) {
    report("skipped", test);
  } else if (details?.error) {
    const { failureType = "", message } = decodeError(details.error);
    const isFailure = isTest && !["hookFailed", "cancelledByParent", "testAborted"].includes(failureType);
    if (failureType !== "subtestsFailed") report(isFailure ? "failed" : "error", test, message);
    hasFailure = true;
  } else if (isTest && !parents.has(names.get(id) ?? name)) {
    report("passed", test);
  }
}

const writeValue = DefaultSerializer.prototype.writeValue;
DefaultSerializer.prototype.writeValue = function (/** @type {any} */ event) {
  if (["test:enqueue", "test:dequeue", "test:complete", "test:pass", "test:fail"].includes(event?.type)) observe(event.type, event.data);
  return writeValue.call(this, event);
};

/** @type {(code: number, crash: string) => void} Reports the exit of the test file. */
module.exports = (code, crash) => {
  if (code !== 0 && !hasFailure) report("error", file, crash || `it exited with code ${code}`);
};
