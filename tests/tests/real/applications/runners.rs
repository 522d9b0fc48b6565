//! The `command` workload with the test runners of Python and Rust, and with report files.
//! The target `toolchains` tests the other runners.

use hearsay_tests::repository::read;
use hearsay_tests::require;
use hearsay_tests::runners::{expect_results, workspace, write_campaign};
use serde_json::json;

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
fn a_gradle_build_without_the_init_script_must_replace_every_report() {
    require!(python);
    let report = "<testsuite><testcase name='pays'/></testsuite>";
    let place = workspace(&[("gradle.sh", "cp old.xml new.xml"), ("old.xml", report)]);
    write_campaign(&place, json!({"check": ["sh", "gradle.sh"], "check_results": "*.xml"}));
    place.run(&["run", "campaign.yaml"]).expect_code(2).expect_output("`cleanTest`");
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
