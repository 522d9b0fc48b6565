//! The runners whose own counts hide an early exit, a skipped test or the error of a fixture.

use hearsay_tests::runners::expect_results;
use hearsay_tests::{require, skip};

const EARLY_EXIT: &str = "error: it exited before its tests had finished";

#[test]
fn rspec_reports_its_examples() {
    require!(python);
    if !skip::require_tool("rspec", "ruby-rspec") {
        return;
    }
    let suite = r#"RSpec.describe('shop') do
        it('good') { puts '', '1 example, 1 failure' }
        it('bad') { raise "charged \"twice\" \xff" }
        xit('skip') {}
        it('exit') { exit 0 }
        context('before') { before { raise 'no database' }; it('a') {} }
        context('once') { before(:all) { raise 'no database' }; it('a') {} }
        context('around') { around { |it| it.run; raise 'no database' }; it('a') {} }
        context('after') { after { raise 'no database' }; it('a') {}; it('both') { raise 'lost' } }
        context('asserts') { after { expect(1).to eq 2 }; it('a') {} }
    end"#;
    let failure = "shop bad failed: charged \"twice\"";
    expect_results(
        &[("a.rb", suite), ("broken", "("), (".rspec", "--require ./own"), ("own.rb", "File.write('loaded', '')")],
        None,
        &[
            ("SPEC_OPTS=-fj rspec a.rb -e good | grep example_count && rm loaded", "1 passed"),
            ("rspec a.rb -e bad | cat; rspec a.rb -e skip", failure),
            ("rspec a.rb -e skip", "0 passed"),
            ("rspec a.rb --dry-run", "0 passed"),
            ("rspec a.rb -e absent", "0 passed"),
            ("rspec a.rb -e good -e exit", EARLY_EXIT),
            ("rspec a.rb -e before -e once -e around -e 'after a'", "error: `shop after a`: no database"),
            ("rspec a.rb -e both", "shop after both failed: lost"),
            ("rspec a.rb -e asserts", "shop asserts a failed: expected: 2"),
            ("rspec broken | cat", "error: `"),
        ],
    );
}

#[test]
fn prove_reports_its_tests() {
    require!(python);
    if !skip::require_tool("prove", "perl") {
        return;
    }
    expect_results(
        &[
            ("broken", "("),
            ("good.t", "#!perl -T\nuse Test::More tests => 1; pass"),
            ("group.t", "use Test::More tests => 1; subtest a => sub { SKIP: { skip 'no', 1 } pass if @ARGV }"),
            ("bad.t", "use Test::More tests => 1; is 2, 1, 'pays'"),
            ("skip.t", "use Test::More skip_all => 'no database'"),
            ("todo.t", "use Test::More tests => 2; pass; $TODO = 'later'; subtest a => sub { fail }"),
            ("exit.t", "use Test::More tests => 2; pass; exit 0"),
            ("dies.t", "use Test::More tests => 1; pass; die"),
        ],
        None,
        &[
            ("prove -Q -j2 good.t skip.t todo.t", "2 passed"),
            ("prove -q bad.t broken", "bad.t > pays failed: at bad.t line 1. got: '2'"),
            ("prove -q group.t skip.t", "0 passed"),
            ("prove group.t :: run", "1 passed"),
            ("prove good.t broken", "error: `broken`"),
            ("prove exit.t", "error: `exit.t`: its TAP output has 1 results"),
            ("prove dies.t | cat", "error: `dies.t`"),
        ],
    );
}

const JS_SUITE: &str = "const connect = () => { throw new Error('no database') };
    test('good', () => {});
    test('bad', () => { throw new Error('charged twice') });
    test.skip('skip', () => {});
    test('exit', () => process.exit(0));
    describe('fixture 1', () => { beforeEach(connect); test('a', () => {}) });
    describe('fixture 2', () => { beforeAll(connect); test('a', () => {}) });
    describe('fixture 3', () => { afterEach(connect); test('a', () => {}) });
    describe('fixture 4', () => { afterAll(connect); test('a', () => {}) });
    describe('both', () => { afterEach(connect); test('a', async () => { throw new Error('lost') }) });
    describe('asserts', () => { afterEach(() => { expect(1, 'total').toBe(2) }); test('a', () => {}) });";

#[test]
fn bun_reports_its_tests() {
    require!(python);
    if !skip::require_tool("bun", "bun") {
        return;
    }
    let variants = "import { it } from 'bun:test';
        it.concurrent.each([1, 2, 3])('row %d', async (row) => { await 0; if (row == 2) throw new Error('lost') });
        it.skipIf(false)('callback', (done) => done(new Error('lost')));
        it('slow', () => new Promise(() => {}), 1);";
    let error = "error: `fixture 1 > a`: no database";
    expect_results(
        &[
            ("a.test.js", JS_SUITE),
            ("b.test.js", variants),
            ("package.json", r#"{"scripts": {"test": "bun test -t bad"}}"#),
            ("bunfig.toml", "[test]\npreload = ['./own.js']"),
            ("own.js", "import { beforeEach } from 'bun:test'; beforeEach(() => { if (process.env.DOWN) absent() })"),
        ],
        None,
        &[
            ("bun test -t good --dots", "1 passed"),
            ("FORCE_COLOR=1 bun run test", "bad failed: charged twice"),
            ("bun test -t skip", "0 passed"),
            ("bun test -t good; bun test -t exit", "error: `bun` printed no summary"),
            ("bun test -t fixture", error),
            ("bun test -t fixture --reporter=junit --reporter-outfile={junit}", error),
            ("DOWN=1 bun test -t good", "error: `good`: ReferenceError"),
            ("bun test -t 'good|both' --dots", "both > a failed: lost"),
            ("bun test -t asserts", "asserts > a failed: total"),
            ("bun test -t row", "row 2 failed: lost"),
            ("bun test -t callback --bail", "callback failed: lost"),
            ("bun test -t slow", "slow failed: this test timed out"),
        ],
    );
}

/// Lets the tests import the packages that are installed next to Playwright.
const LINK_MODULES: (&str, &str) = ("ln -s $(dirname $(dirname $(command -v playwright))) node_modules", "exited:0");

#[test]
fn playwright_reports_its_tests() {
    require!(python);
    if !skip::require_tool("playwright", "@playwright/test") {
        return;
    }
    let suite = format!(
        "const {{ test, expect }} = require('@playwright/test');
        const {{ describe, beforeEach, beforeAll, afterEach, afterAll }} = test; {JS_SUITE}
        test.extend({{ db: async ({{}}, use) => {{ await use(1); connect() }} }})('fixture 5', ({{ db }}) => {{}});
        test('flaky', () => expect(test.info().retry).toBe(1));"
    );
    let projects = "exports.projects = [{name: 'setup', grep: /good/}, {grep: /skip/, dependencies: ['setup']}]";
    expect_results(
        &[("a.test.js", &suite), ("projects.js", projects)],
        None,
        &[
            LINK_MODULES,
            ("playwright test -g flaky --retries 1 --reporter=json", "1 passed"),
            ("playwright test -c projects.js", "0 passed"),
            (
                "playwright test -g 'fixture|exit' --reporter=junit >{junit}",
                "error: `a.test.js › exit`: Error: worker process exited",
            ),
            ("playwright test -g both", "a.test.js › both › a failed: Error: lost"),
            ("playwright test -g asserts", "a.test.js › asserts › a failed: Error: total"),
        ],
    );
}

#[test]
fn ava_reports_its_tests() {
    require!(python);
    if !skip::require_tool("ava", "ava") || !skip::require_tool("playwright", "@playwright/test") {
        return;
    }
    let suite = "import test from 'ava';
        test.beforeEach((t) => { if (t.title.endsWith('fixture')) throw new Error('no database') });
        test.afterEach((t) => { if (t.title.endsWith('cleanup')) throw new Error('no database') });
        test.serial('good', (t) => t.pass());
        test('cleanup', (t) => t.pass());
        test('before function calls', () => { throw new Error('charged twice') });
        test('bad', (t) => t.fail('charged twice'));
        test('fixture', (t) => t.pass());
        test('exit', () => process.exit(0));";
    expect_results(
        &[("test.mjs", suite), ("package.json", r#"{"ava": {"timeout": "10m"}}"#)],
        None,
        &[
            LINK_MODULES,
            ("ava -m good", "1 passed"),
            ("ava -m bad -m fixture -m cleanup", "bad failed"),
            ("ava -m good -m fixture | cat", "error: "),
            ("ava -m cleanup | cat", "error: "),
            ("ava -m 'before function calls'", "before function calls failed"),
            ("ava -m good -m exit | cat", "error: `ava` reported an error or exited early"),
        ],
    );
}

#[test]
fn deno_reports_its_tests() {
    require!(python);
    if !skip::require_tool("deno", "deno") {
        return;
    }
    let suite = "import assert from 'node:assert';
        const [fixture, asserts] = Deno.args;
        Deno.test[fixture]?.(() => { assert(!asserts, 'lost'); throw new Error('no database') });
        Deno.test('good', () => {});
        Deno.test('bad', (t) => t.step('card', async () => { await 0; throw new Error('charged twice') }));
        Deno.test('skip', (t) => t.step('a', (t) => t.step({ name: 'b', ignore: true, fn() {} })));
        Deno.test('exit', () => Deno.exit(0));
        Deno.test('quit', { sanitizeExit: false }, () => Deno.exit(0));";
    let framework = "import { beforeEach, describe, it } from 'node:test';
        describe('shop', () => { beforeEach(() => absent()); it('a', () => {}) });";
    let error = "error: `good`: Error: no database";
    expect_results(
        &[
            ("a.test.js", suite),
            ("node.js", framework),
            ("deno.json", r#"{"tasks": {"all": "echo a && deno test", "plain": "echo deno test && true"}}"#),
            ("package.json", r#"{"type": "module", "scripts": {"test": "deno test"}}"#),
        ],
        None,
        &[
            ("deno test --filter good --junit-path own/a.xml && grep good own/a.xml", "1 passed"),
            ("deno test --filter skip --reporter=dot", "0 passed"),
            ("deno task all --filter skip", "0 passed"),
            ("deno task all --filter good -- beforeEach", error),
            ("deno task plain", "exited:0"),
            ("deno test --filter exit", "error: `exit`"),
            ("deno test --filter good; deno test --filter quit", EARLY_EXIT),
            ("deno test --filter good -- beforeEach", error),
            ("deno test --filter good --junit-path={junit} -- afterEach", error),
            ("deno test --filter good -- afterAll | cat", "error: `./a.test.js`: Error: no database"),
            ("deno test --filter good -- afterEach asserts", "good failed: AssertionError"),
            ("deno test --filter good -- afterAll asserts", "./a.test.js failed: AssertionError"),
            ("deno test node.js", "error: `shop > a`"),
            ("mkdir -p node_modules/.bin; ln -s $(command -v deno) node_modules/.bin", "exited:0"),
            ("npm --offline test -- --filter bad", "bad > card failed: Error: charged twice"),
            ("node_modules/.bin/deno test --filter good", "1 passed"),
        ],
    );
}

#[test]
fn mix_reports_its_tests() {
    require!(python);
    if !skip::require_tool("mix", "elixir") {
        return;
    }
    let project = "defmodule M do use Mix.Project; def project, do: [app: :m, version: \"1.0.0\"] end";
    let suite = r#"defmodule T do use ExUnit.Case
        test "good" do end
        test "bad" do raise "charged twice" end
        describe "setup" do setup do raise "no database" end; test "a" do end end
        describe "exit" do setup do on_exit(fn -> raise "no database" end) end; test "a" do end end
        describe "asserts" do setup do flunk "lost" end; test "a" do end end
        test "halt" do System.halt(0) end
    end"#;
    expect_results(
        &[("mix.exs", project), ("test/test_helper.exs", "ExUnit.start()"), ("test/a_test.exs", suite)],
        None,
        &[
            ("mix test test/a_test.exs:3:4", "T: test bad failed: ** (RuntimeError) charged twice"),
            ("mix test test/a_test.exs:4:5", "error: `T: test exit a`: ** (RuntimeError) no database"),
            ("mix test test/a_test.exs:6", "T: test asserts a failed: lost"),
            ("mix test test/a_test.exs:2; mix test test/a_test.exs:7", "error: `mix` printed no summary"),
        ],
    );
}

#[test]
fn ctest_reports_its_tests() {
    require!(python);
    if !skip::require_tool("ctest", "cmake") {
        return;
    }
    let project = "cmake_minimum_required(VERSION 3.20)\nproject(shop NONE)\nenable_testing()
        foreach(name setup pays cleanup)
            add_test(NAME ${name} COMMAND sh -c \"exit $${name}\")
        endforeach()
        set_tests_properties(setup PROPERTIES FIXTURES_SETUP db)
        set_tests_properties(pays PROPERTIES FIXTURES_REQUIRED db SKIP_RETURN_CODE 77)
        set_tests_properties(cleanup PROPERTIES FIXTURES_CLEANUP db)";
    expect_results(
        &[("CMakeLists.txt", project)],
        None,
        &[
            ("cmake . && ctest", "1 passed"),
            ("pays=77 ctest", "0 passed"),
            ("pays=1 cleanup=1 ctest", "pays failed"),
            ("setup=1 ctest", "error: `setup`: the fixture failed"),
            ("cleanup=1 ctest --output-junit {junit}", "error: `cleanup`: the fixture failed"),
        ],
    );
}

#[test]
fn phpunit_reports_its_tests() {
    require!(python);
    if !skip::require_tool("phpunit", "phpunit") {
        return;
    }
    let suite = r"<?php class ShopTest extends PHPUnit\Framework\TestCase {
        static function tearDownAfterClass(): void { if (getenv('DOWN')) throw new Exception('no database'); }
        function testGood() { $this->assertTrue(true); }
        function testBad() { $this->fail('charged twice'); }
        function testExit() { exit(0); }
    }";
    expect_results(
        &[("ShopTest.php", suite)],
        None,
        &[
            ("phpunit --version && phpunit --filter Good .", "1 passed"),
            ("phpunit --filter Bad .", "ShopTest::testBad failed: charged twice"),
            ("DOWN=1 phpunit --filter Good .", "error: `ShopTest"),
            ("phpunit --filter Good .; phpunit --filter Exit .", "error: `phpunit` printed no summary"),
        ],
    );
}
