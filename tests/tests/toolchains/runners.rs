//! The test runners of Go, Java, JavaScript and Bash, and two load generators.

use std::process::Command;

use hearsay_tests::runners::{expect_results, workspace};
use hearsay_tests::{require, skip};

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
            ("go.mod", "module shop\ngo 1.27\n"),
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
fn maven_reports_its_tests() {
    require!(python, maven);
    let project = "<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>shop</artifactId>\
        <version>1</version><properties><maven.compiler.source>17</maven.compiler.source>\
        <maven.compiler.target>17</maven.compiler.target></properties><dependencies><dependency><groupId>junit</groupId>\
        <artifactId>junit</artifactId><version>4.13.2</version></dependency></dependencies></project>";
    let suite = r#"import org.junit.*;
        public class ShopTest { @Test public void good() {} @Test public void bad() { Assert.fail("charged twice"); } }"#;

    // The sandbox has no network, so a build outside it downloads the plugins.
    let repository = format!("-Dmaven.repo.local={}/maven", env!("CARGO_TARGET_TMPDIR"));
    let place = workspace(&[("pom.xml", project), ("src/test/java/ShopTest.java", suite)]);
    let arguments = ["-B", &repository, "test", "-Dtest=ShopTest#good"];
    let download = Command::new("mvn").args(arguments).current_dir(place.path()).output().unwrap();
    assert!(download.status.success(), "{}", String::from_utf8_lossy(&download.stdout));

    let maven = |options| format!("mvn -B -o {repository} -f shop/pom.xml test {options}");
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
