//! The `command` workload with real test runners.

use hearsay_tests::{TestDirectory, require, skip};
use serde_json::{Value, json};

use crate::conventions::read;

mod fixtures;

/// Hearsay stops the drivers when one of them has reached the node after the faults. This driver delays that until
/// the runner has created the file `waiting`.
const GATE: &str = ": </dev/tcp/n1/80; until [ -e waiting ]; do sleep 0.1; done; sleep 2; \
    for _ in $(seq 9999); do : </dev/tcp/n1/80; sleep 0.1; done";

fn workspace(files: &[(&str, &str)]) -> TestDirectory {
    let place = TestDirectory::new();
    place.file(
        "subject.yaml",
        "subject: web\nnodes: 1\nstart: [python3, -m, http.server, '80']\nready: {tcp: 'n1:80'}\n",
    );
    for (name, text) in files {
        std::fs::create_dir_all(place.path().join(name).parent().unwrap()).unwrap();
        place.file(name, text);
    }
    place
}

fn write_campaign(place: &TestDirectory, mut command: Value) {
    command["timeout"] = json!("10m");
    let rest = match command.get("run") {
        Some(_) => {
            "phases: {warmup: 1s, faults: 2s}\nfaults: {between: 100ms, kinds: [pause: {nodes: one, for: 300ms, weight: 0}]}"
        }
        None => "phases: {warmup: 100ms}",
    };
    place.file(
        "campaign.yaml",
        &format!("campaign: web\nsubject: subject.yaml\nworkload: {{command: {command}}}\n{rest}\n"),
    );
}

/// Runs an optional driver until SIGTERM, and then some checks. Each is a line of shell code, with the expected
/// start of its result.
#[track_caller]
fn expect_results(files: &[(&str, &str)], driver: Option<(&str, &str)>, checks: &[(&str, &str)]) {
    let place = workspace(files);
    let mut command = json!({"check": Vec::from_iter(checks.iter().map(|(line, _)| ["sh", "-c", line]))});
    if let Some((line, _)) = driver {
        command["run"] = json!([["sh", "-c", line], ["bash", "-c", GATE]]);
    }
    write_campaign(&place, command);
    let output = place.run(&["run", "campaign.yaml", "--seed", "1"]);
    assert!(output.stdout.contains("command"), "{}", output.stderr);

    let facts: Value = serde_json::from_str(&read(&place.latest().join("facts.json"))).unwrap();
    let programs = Vec::from_iter(facts["programs"].as_array().unwrap().iter().filter(|it| it["name"] != "driver-2"));
    assert_eq!(programs.len(), driver.iter().len() + checks.len(), "{}", output.stdout);
    let wrong = programs
        .iter()
        .zip(driver.iter().chain(checks))
        .filter(|(it, (_, expected))| !result(it).starts_with(expected));
    let wrong = String::from_iter(wrong.map(|(it, case)| format!("{case:?}: {}\n{}\n", result(it), it["output"])));
    assert!(wrong.is_empty(), "{wrong}");
}

fn result(program: &Value) -> String {
    let tests = &program["tests"];
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    match (tests["failed"].as_array().map(Vec::as_slice), &program["ending"]) {
        (Some([test]), _) => format!("{} failed: {}", text(&test["name"]), text(&test["message"])),
        (Some([_, ..]), _) => tests.to_string(),
        (_, ending) if ending.get("error").is_some() => format!("error: {}", text(&ending["error"])),
        (Some([]), ending) if ending["exited"] == 0 => format!("{} passed", tests["passed"]),
        (_, ending) => ending.to_string().replace(['{', '}', '"'], ""),
    }
}

const PYTHON_SUITE: &str = "import pathlib, threading, time, unittest
class T(unittest.TestCase):
    def test_bad(self):
        with self.subTest(time=time.time()): self.fail('charged twice')
    def test_good(self): print('1 failed')
    def test_import(self): import absent
    def test_long(self): pathlib.Path('waiting').touch(); threading.Event().wait(600)
    def test_skip(self): self.skipTest('no database')
    def test_optional(self):
        with self.subTest(): self.skipTest('no database')
    def test_rows(self):
        with self.subTest(): self.skipTest('no database')
        with self.subTest(): pass
    def test_thread(self): thread = threading.Thread(target=self.fail, args=['lost']); thread.start(); thread.join()
class Broken(unittest.TestCase):
    def setUp(self): raise OSError('no database')
    def test_setup(self): pass
";

#[test]
fn unittest_reports_its_tests() {
    require!(python);
    let failure = "suite.T.test_bad failed: AssertionError: charged twice";
    expect_results(
        &[
            ("suite.py", PYTHON_SUITE),
            ("all.sh", "python3 -m unittest suite -k $1 && false"),
            ("path.sh", "export PYTHONPATH=.\npython3 -m unittest suite -k bad | cat"),
        ],
        Some(("python3 -m unittest suite -k bad -k long", failure)),
        &[
            ("PYTHONPATH=. python3 -m unittest suite -k good", "1 passed"),
            ("python3 -m unittest suite -k bad | cat", failure),
            ("python3 -m unittest suite -k skip", "0 passed"),
            ("python3 -m unittest suite -k import", "error: `suite.T.test_import`: ModuleNotFoundError"),
            ("python3 -m unittest suite -k setup", "error: `suite.Broken.test_setup`: OSError"),
            ("python3 -m unittest absent", "error"),
            ("python3 -E -m unittest suite -k skip", "error: it reported no test"),
            ("sh all.sh bad", failure),
            ("sh all.sh good", "exited:1"),
            ("sh path.sh", "error: it reported no test. A script replaces `PYTHONPATH`"),
        ],
    );
}

#[test]
fn pytest_reports_its_tests() {
    require!(pytest);
    let own = "def test_bad(): assert 1 == 2, 'charged twice'\ndef test_fixture(absent): pass\ndef test_exit(): import os; os._exit(0)\n";
    let failure = "own.py::test_bad failed: AssertionError: charged twice";
    expect_results(
        &[
            ("suite.py", PYTHON_SUITE),
            ("own.py", own),
            ("broken.py", "import absent"),
            ("path.sh", "export PYTHONPATH=$(printenv PYTHONPATH | cut -s -d: -f2-)\npython3 -m pytest \"$@\" | cat"),
        ],
        Some(("python3 -m pytest --maxfail 9 own.py::test_bad suite.py::T::test_long", failure)),
        &[
            ("python3 -m pytest suite.py -k good", "1 passed"),
            ("python3 -m pytest own.py -k bad --junitxml {junit}", failure),
            ("python3 -m pytest suite.py -k skip", "0 passed"),
            ("python3 -m pytest suite.py -k optional", "0 passed"),
            ("python3 -m pytest suite.py -k rows", "1 passed"),
            ("sh path.sh suite.py -k good", "1 passed"),
            ("sh path.sh own.py -k bad", "own.test_bad failed: AssertionError: charged twice"),
            ("python3 -m pytest suite.py -k thread", "worker-failed:AssertionError: lost"),
            ("python3 -m pytest own.py -k fixture", "error: `own.py::test_fixture`: fixture 'absent' not found"),
            ("python3 -m pytest own.py -k exit", "error: it exited before its tests had finished"),
            ("python3 -m pytest broken.py", "error: `broken.py`: ModuleNotFoundError"),
        ],
    );
}

#[test]
fn the_text_of_a_plain_program_does_not_override_its_exit_code() {
    require!(python);
    let log = "Exception in thread Thread-1:\nTraceback (most recent call last):\n  File \"a\", line 1, in <module>\nOSError\n";
    expect_results(
        &[("server.log", log), ("show.py", "import sys\nprint(open('server.log').read())\nsys.exit(int(sys.argv[1]))")],
        None,
        &[
            ("python3 show.py 0", "exited:0"),
            ("python3 show.py 1", "exited:1"),
            ("cat server.log", "exited:0"),
            ("cat server.log; false", "exited:1"),
            ("python3 -c '('", "error: SyntaxError"),
            ("python3 -c 'assert 0' | cat", "error: it exited with code 0, but"),
            ("python3 -c 'assert 0' || exit 2", "worker-failed:AssertionError"),
            ("python3 -m absent", "error: Python did not find the module"),
            ("python3 -E -c 'import absent'", "error: ModuleNotFoundError"),
            ("python3 -c 'raise OSError from AssertionError()'", "exited:1"),
        ],
    );
}

#[test]
fn go_reports_its_tests_and_caches_nothing() {
    require!(python, go);
    let suite = r#"package shop
        import ("net"; "os"; "testing"; "time")
        func TestBad(t *testing.T) { t.Run("card", func(t *testing.T) { t.Log("paying"); t.Fatal("charged twice") }) }
        func TestLong(t *testing.T) { os.Create("waiting"); time.Sleep(9 * time.Minute) }
        func TestSkip(t *testing.T) { t.Skip() }
        func TestOnce(t *testing.T) { if _, err := net.Listen("unix", "once"); err != nil { t.Fatal("ran twice") } }"#;
    let failure = "shop.TestBad/card failed: a_test.go:3: charged twice";
    expect_results(
        &[
            ("go.mod", "module shop\ngo 1.19\n"),
            ("a_test.go", suite),
            ("broken/a_test.go", "package broken\nvar a = b"),
            ("tool/main.go", "package main\nfunc main() {}"),
            ("once.sh", "go test -vet=off -run Once $(go list .)"),
            ("ci.sh", "go test -vet=off ./broken 2>&1 | tee log"),
        ],
        Some(("go test -vet=off .", failure)),
        &[
            ("sh once.sh", "1 passed"),
            ("sh once.sh", "shop.TestOnce failed"),
            ("go test -vet=off -json -run Bad .", failure),
            ("go test -vet=off -run Skip", "0 passed"),
            ("go test -vet=off ./broken | cat", "error: `shop/broken`: build failed"),
            ("sh ci.sh", "error: `shop/broken`: build failed"),
            ("go run ./broken", "error: `go run` failed"),
            ("go test -vet=off ./tool", "error: it reported no test"),
            ("go run ./tool", "exited:0"),
        ],
    );
}

#[test]
fn cargo_reports_its_tests() {
    require!(python);
    let suite = r#"#[test] fn bad() { panic!("charged twice") }
        #[test] fn good() { println!("\ntest other ... FAILED") }
        #[test] fn long() { std::fs::write("waiting", "").unwrap(); std::thread::park() }
        #[test] #[ignore] fn skip() {}"#;
    expect_results(
        &[
            ("Cargo.toml", "[package]\nname = 'shop'\nedition = '2021'\n[workspace]"),
            ("src/main.rs", suite),
            ("Makefile", "test:\n\tcargo test --target-dir target $(NAME) 2>&1 | tee log\n"),
        ],
        Some(("cargo test --target-dir target -- --test-threads 1", "bad failed")),
        &[
            ("cargo test --target-dir target good -- --nocapture", "1 passed"),
            ("cargo test --target-dir target -q bad", "bad failed: charged twice"),
            ("cargo test --target-dir target bad -- --nocapture", "bad failed: charged twice"),
            ("cargo test --target-dir target skip", "0 passed"),
            ("make NAME=good", "1 passed"),
            ("make NAME=bad", "bad failed: charged twice"),
            ("make NAME=absent", "0 passed"),
            ("cargo test --manifest-path absent/Cargo.toml", "error: it exited with code 101, but no test failed"),
        ],
    );
}

#[test]
fn maven_reports_its_tests() {
    require!(python, maven);
    let project = "<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>shop</artifactId>\
        <version>1</version><properties><maven.compiler.source>8</maven.compiler.source>\
        <maven.compiler.target>8</maven.compiler.target></properties><dependencies><dependency><groupId>junit</groupId>\
        <artifactId>junit</artifactId><version>4.x</version></dependency></dependencies></project>";
    let suite = r#"import org.junit.*;
        public class ShopTest { @Test public void good() {} @Test public void bad() { Assert.fail("charged twice"); } }"#;
    let maven = |options| format!("mvn -B -o -Dmaven.repo.local=/usr/share/maven-repo -f shop/pom.xml test {options}");
    expect_results(
        &[("shop/pom.xml", project), ("shop/src/test/java/ShopTest.java", suite), ("ci.sh", &maven("| tee log"))],
        None,
        &[
            ("sh ci.sh", "ShopTest.bad failed: charged twice"),
            (&maven("-Dtest=ShopTest#good"), "1 passed"),
            (&maven("-DskipTests"), "error: it reported no test"),
        ],
    );
}

#[test]
fn a_gradle_build_without_the_init_script_must_replace_every_report() {
    require!(python);
    let report = "<testsuite><testcase name='pays'/></testsuite>";
    let place = workspace(&[("gradle.sh", "cp old.xml new.xml"), ("old.xml", report)]);
    write_campaign(&place, json!({"check": ["sh", "gradle.sh"], "check_results": "*.xml"}));
    place.run(&["run", "campaign.yaml"]).expect_code(2).expect_output("`cleanTest`");
}

const JS_SUITE: &str = "test('bad', () => { throw new Error('charged twice') });
    test('good', () => {});
    test.skip('skip', () => {});
    describe('fixture', () => { beforeEach(async () => { await 0; throw new Error('no database') }); test('pays', () => {}) });
    test('long', () => { require('fs').writeFileSync('waiting', ''); return new Promise((done) => setTimeout(done, 6e5)) });";

#[test]
fn jest_reports_its_tests() {
    require!(python);
    if !skip::require_tool("jest", "jest") {
        return;
    }
    let manifest = r#"{"scripts": {"test": "NODE_OPTIONS=--no-warnings jest"}, "jest": {"testTimeout": 600000, "cacheDirectory": "cache"}}"#;
    let failure = "suite.test.js > bad failed: Error: charged twice";
    expect_results(
        &[("package.json", manifest), ("suite.test.js", JS_SUITE), ("broken.test.js", "require('absent')")],
        Some(("jest suite", failure)),
        &[
            ("npm --offline test -- suite -t good", "1 passed"),
            ("jest suite -t bad", failure),
            ("jest suite -t skip", "0 passed"),
            ("jest broken", "error: `broken.test.js`: Cannot find module"),
            ("jest suite -t fixture", "error: `suite.test.js > fixture pays`: Error: no database"),
            ("jest absent", "error: it exited with code 1, but no test failed"),
            ("npm --offline run absent", "error: npm failed before it started a script"),
        ],
    );
}

#[test]
fn mocha_reports_its_tests() {
    require!(python);
    if !skip::require_tool("mocha", "mocha") {
        return;
    }
    let suite = format!("const test = it; {JS_SUITE}");
    let failure = "bad failed: Error: charged twice";
    expect_results(
        &[("suite.js", &suite), ("broken.js", "require('absent')")],
        Some(("mocha -t 0 suite.js", failure)),
        &[
            ("mocha -t 0 --no-warnings -g good suite.js", "1 passed"),
            ("mocha -t 0 --parallel -j 2 -g bad suite.js", failure),
            ("mocha -g absent suite.js", "0 passed"),
            ("mocha -g pays suite.js", "error: `fixture"),
            ("mocha broken.js", "error: it exited with code 1, but no test failed"),
        ],
    );
}

#[test]
fn vitest_and_bats_report_their_tests() {
    require!(python);
    if !skip::require_tool("vitest", "vitest") || !skip::require_tool("bats", "bats") {
        return;
    }
    let script = "@test good {\ntrue\n}\n@test bad {\nfalse\n}\n";
    expect_results(
        &[
            ("suite.test.js", JS_SUITE),
            ("broken.test.js", "import 'absent'"),
            ("other.xml", "<testsuite><testcase name='pays'><failure>lost</failure></testcase></testsuite>"),
            ("a.bats", script),
            ("setup.bats", &format!("setup() {{\nfalse\n}}\n{script}")),
            ("b.bats", &format!("load absent\n{script}")),
        ],
        None,
        &[
            ("vitest run --globals suite -t good", "1 passed"),
            ("vitest run --globals suite -t bad", "suite.test.js > bad failed: charged twice"),
            ("vitest run --globals suite -t pays", "error: `suite.test.js > fixture > pays`"),
            ("vitest run --globals suite -t pays --reporter=junit --outputFile={junit}", "error: `suite.test.js > fix"),
            ("vitest run --globals suite -t pays; cp other.xml {junit}", "pays failed: lost"),
            ("vitest run broken", "error: `broken.test.js`"),
            ("bats -f good a.bats", "1 passed"),
            ("bats a.bats", "bad failed"),
            ("bats b.bats", "error"),
            ("bats setup.bats", "error"),
            ("bats -f absent a.bats", "0 passed"),
        ],
    );
}

#[test]
fn node_reports_its_tests() {
    require!(python);
    if !skip::require_tool("node", "nodejs") {
        return;
    }
    let suite = format!("const {{ test, describe, beforeEach }} = require('node:test'); {JS_SUITE}");
    let failure = "suite.js > bad failed: charged twice";
    expect_results(
        &[
            ("suite.js", &suite),
            ("broken.js", "require('absent')"),
            ("empty.js", ""),
            ("group.js", "require('node:test')('a', (t) => t.test('b', { skip: !process.env.ALL }))"),
            ("a.js", "setTimeout(() => {}, 6e5)"),
        ],
        // Node.js holds back the results of the second file until the first has ended.
        Some(("node --test --test-concurrency=2 a.js suite.js", failure)),
        &[
            ("node --test --test-name-pattern=good suite.js", "1 passed"),
            ("node --test --test-name-pattern=bad --test-reporter=tap suite.js", failure),
            ("node --test --test-name-pattern=pays suite.js", "error: `suite.js > fixture > pays`"),
            ("node --test group.js", "0 passed"),
            ("ALL=1 node --test group.js", "1 passed"),
            ("node --test empty.js", "error: it reported no test"),
            ("node --test broken.js", "error: `broken.js`: Error: Cannot find module"),
            ("node broken.js", "error: Error: Cannot find module"),
            ("node -e 'assert.equal(1, 2)'", "exited:1"),
        ],
    );
}

#[test]
fn locust_reports_assertions_and_tolerates_the_failed_requests_of_a_driver() {
    require!(locust);
    let users = "import pathlib, gevent, locust
class Base(locust.HttpUser):
    abstract, host, wait_time = True, 'http://n1', locust.constant(600)
    def end(self): gevent.spawn(self.environment.runner.quit)
class Good(Base):
    @locust.task
    def pay(self): self.client.get('/'); self.end()
class Bad(Base):
    @locust.task
    def pay(self): self.end(); assert False, 'charged twice'
class Faulted(Base):
    @locust.task
    def pay(self):
        for error in None, OSError():
            locust.events.request.fire(request_type='GET', name='/', response_time=1, response_length=1, exception=error)
        pathlib.Path('waiting').touch()
";
    expect_results(
        &[("locustfile.py", users)],
        Some(("exec python3 -m locust --headless Faulted", "0 passed")),
        &[
            ("python3 -m locust --headless Good", "1 passed"),
            (
                "python3 -m locust --headless --exit-code-on-error 0 Bad",
                "Bad.pay failed: AssertionError: charged twice",
            ),
            ("python3 -m locust --headless -f absent.py", "error"),
        ],
    );
}

#[test]
fn k6_reports_thresholds_and_checks() {
    require!(python);
    if !skip::require_tool("k6", "k6") {
        return;
    }
    let script = "import { check, sleep } from 'k6';
        export const options = { noUsageReport: true, thresholds: __ENV.LIMIT ? { [__ENV.LIMIT]: ['rate==1'] } : {} };
        export default () => { check(0, { 'pays once': () => !__ENV.BAD }); console.log('ran'); sleep(0.1); if (__ENV.THROW) absent() }; // the case itself: an iteration takes time";
    expect_results(
        &[("a.js", script)],
        Some((
            "(until [ -s log ]; do sleep 0.1; done; touch waiting) & k6 run -d 10m --console-output log a.js",
            "1 passed",
        )),
        &[
            ("LIMIT=checks k6 run --summary-export own.json a.js", "1 passed"),
            ("BAD=1 k6 run a.js", "pays once failed"),
            ("BAD=1 LIMIT=checks k6 run a.js", "checks: rate==1 failed"),
            ("BAD=1 LIMIT='checks{kind:status}' k6 run a.js", "checks without a threshold failed"),
            ("THROW=1 k6 run a.js", "error: `iteration`"),
            ("k6 run ./absent.js", "error"),
        ],
    );
}

#[test]
fn any_runner_can_report_junit_or_tap_and_a_batch_names_its_tests() {
    require!(python);
    let case = |name, body| format!("<testcase name='{name}'>{body}</testcase>");
    let failures = case("pays", "<failure message='charged twice'/>") + &case("ships", "<failure>no parcel</failure>");
    let place = workspace(&[
        ("good.xml", &format!("<testsuite>{}</testsuite>", case("pays", ""))),
        ("bad.xml", &format!("<testsuite>{failures}</testsuite>")),
    ]);
    for (check, source, code, expected) in [
        (json!(["cp", "good.xml", "{junit}"]), "auto", 0, "Tests: 1 passed"),
        (json!(["true"]), "good.xml", 2, "it reported no test"),
        (json!(["echo", "1..0"]), "tap", 2, "ran no test"),
        (json!(["python3", "-m", "unittest", "absent"]), "exit-code", 1, "exited with code 1"),
        (json!(["cp", "bad.xml", "new-1.xml"]), "new-*.xml", 1, "`pays` failed: charged twice"),
    ] {
        write_campaign(&place, json!({"check": check, "check_results": source}));
        place.run(&["run", "campaign.yaml"]).expect_code(code).expect_output(expected);
    }

    place.run(&["run", "campaign.yaml", "--junit", "junit.xml", "--known", "known.json"]).expect_code(1);
    assert!(read(&place.path().join("known.json")).contains("\"ships\""));
    assert_eq!(read(&place.path().join("junit.xml")).matches("`ships` failed: no parcel").count(), 1);
}
