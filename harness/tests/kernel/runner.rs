//! Tests that this binary understands the options of libtest.

use std::process::Command;

use crate::support::Case;

pub(crate) const CASES: &[Case] = &[("options_select_the_same_tests_as_in_libtest", &[], |_| options())];

fn options() {
    for (arguments, expected) in [
        ("--test-threads 2 --exact lifetime::a_sandbox_in_a_sandbox", " 1 passed"),
        ("--skip nobody:: a_sandbox_in_a_sandbox exit_codes_come", " 2 passed"),
        ("--exact a_sandbox_in_a_sandbox", " 0 passed"),
        ("--list --test-threads 2", "lifetime::a_sandbox_in_a_sandbox: test"),
    ] {
        let output = Command::new("/proc/self/exe").args(arguments.split(' ')).output().expect("the program starts");
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && stdout.contains(expected), "{arguments}: {output:?}");
    }
}
