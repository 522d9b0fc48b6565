// @ts-check
// Deno reports the error of a fixture as a failure of its test, but it adds "(in promise)" if the fixture is
// asynchronous. This file cannot append events instead, because the tests may lack the permission to write.
const { test } = /** @type {any} */ (globalThis).Deno;

for (const name of ["beforeEach", "afterEach"].filter((name) => test?.[name])) {
  const register = test[name];
  test[name] = (/** @type {() => unknown} */ fixture) => register(async () => await fixture());
}
