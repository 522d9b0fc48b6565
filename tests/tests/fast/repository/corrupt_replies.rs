//! The shipped client programs report corrupt replies. `corrupt_replies.py` has the cases.

use std::process::Command;

use hearsay_tests::repository::top;
use hearsay_tests::{require, skip};

#[test]
fn client_programs_distinguish_corrupt_replies_from_cut_connections() {
    require!(python);

    let script = top().join("tests/tests/fast/repository/corrupt_replies.py");
    let output =
        Command::new("python3").env("PATH", skip::search_path()).arg("-B").arg(script).arg(top()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
