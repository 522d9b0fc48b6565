// @ts-check
// Node.js loads this file before every program. It reports uncaught exceptions and the results of tests.
const { basename } = require("path");
const report = require("./report.cjs");

/** @type {(error: any, depth?: number) => boolean} */
const hasAssertion = (error, depth = 10) =>
  Boolean(error) &&
  depth > 0 &&
  (/AssertionError$/.test(error.constructor?.name) || [error.cause].concat(error.errors).some((it) => hasAssertion(it, depth - 1)));

const program = basename(process.argv[1] ?? "");
const isPackageManager = /^(npm|npx|yarn|pnpm)(-cli)?(\.c?js)?$/.test(program);
let hasChild = false;
let crash = "";
let ending = "exited";

process.on("uncaughtExceptionMonitor", (error) => {
  if (process.listenerCount("uncaughtException") === 0) {
    ending = hasAssertion(error) ? "asserted" : "crashed";
    crash = error instanceof Error ? `${error.name}: ${error.message}` : require("util").inspect(error);
  }
});

process.on("exit", (code) => {
  if (!require("worker_threads").isMainThread) return;
  if (!isPackageManager) report(ending, "", crash);
  else if (code !== 0 && !hasChild) report("crashed", "", `${program} failed before it started a script`);
});

// The processes that a test starts inherit its context.
if (process.env.NODE_TEST_CONTEXT && !process.env.HEARSAY_IN_TEST) {
  process.env.HEARSAY_IN_TEST = "1";
  const reportExit = require("./node-test.cjs");
  process.on("exit", (code) => reportExit(code, crash));
}

// Mocha starts `cli.js` in a child process if it has options for Node.js.
if (/\/(_?mocha|mocha\/lib\/cli\/cli)(\.[cm]?js)?$/.test(process.argv[1] ?? "")) require("./mocha.cjs")(hasAssertion);

if (/^vitest(\.mjs)?$/.test(program)) {
  const hasReporter = process.argv.some((argument) => argument.startsWith("--reporter"));
  process.argv.splice(2, 0, ...(hasReporter ? [] : ["--reporter=default"]), `--reporter=${__dirname}/vitest.cjs`);
}

if (/\/(playwright|playwright(\/test)?\/cli\.js)$/.test(process.argv[1] ?? "")) {
  process.env.PW_TEST_REPORTER ??= `${__dirname}/playwright.cjs`;
}

if (isPackageManager) {
  /** @type {any} */
  const prototype = require("child_process").ChildProcess.prototype;
  const spawn = prototype.spawn;
  prototype.spawn = function (/** @type {{args?: string[], envPairs?: string[]}} */ options) {
    hasChild = true;
    // A script of the package must not remove this hook.
    const keepHook = (/** @type {string} */ word) =>
      /\$\{?NODE_OPTIONS/.test(word) ? word : word.replace(/\bNODE_OPTIONS=/g, `$&--require=${__filename}\\ `);
    options.args = options.args?.map((word, index, all) => (all[index - 1] === "-c" ? keepHook(word) : word));
    // The wrapper of Deno must also precede `node_modules/.bin`.
    if (process.env.PATH?.includes(`${__dirname}/bin`)) {
      options.envPairs = options.envPairs?.map((pair) => pair.replace(/^PATH=/, `PATH=${__dirname}/bin:`));
    }
    return spawn.call(this, options);
  };
}

/** @type {(event: {name: string, error?: any}) => void} Jest reports the error of a hook as a failure of its tests. */
function markFixtureError({ name, error }) {
  if (name === "hook_failure" && Object.isExtensible(error) && !hasAssertion(error)) error.isFromFixture = true;
}

// The option --reporters would replace the reporters of the project, and a script would have to pass it on.
/** @type {any} */
const modules = require("module").prototype;
const load = modules.require;
modules.require = function (/** @type {string} */ name) {
  const loaded = load.call(this, name);
  if (name.includes("jest-environment-") && loaded?.TestEnvironment) {
    loaded.TestEnvironment.prototype.handleTestEvent ??= markFixtureError;
  }
  if (name !== "jest-config") return loaded;

  /** @type {(...parameters: unknown[]) => Promise<unknown>} */
  const readConfigs = async (...parameters) => {
    report("suite");
    const configs = await loaded.readConfigs(...parameters);
    const reporters = [...(configs.globalConfig.reporters ?? [["default", {}]]), [`${__dirname}/jest.cjs`, {}]];
    return { ...configs, globalConfig: Object.freeze({ ...configs.globalConfig, reporters }) };
  };
  return { __esModule: true, ...loaded, readConfigs };
};
