//! Tests of a new user's first runs: the tutorial, the files of `init`, and logs that are safe to display.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::markdown::Page;
use hearsay_tests::reports::assert_harmless;
use hearsay_tests::repository::{read, top};
use hearsay_tests::{ProcessOutput, TestDirectory, program, require, skip};

#[test]
fn the_files_of_init_pass_as_written() {
    require!(python, fuse);

    let workdir = TestDirectory::new();
    let init = workdir.run(&["init", "new/my test"]);
    init.expect_code(0).expect_output("cd 'new/my test'\n").expect_output("hearsay run campaign.yaml\n");
    workdir.run(&["subject", "check", "new/my test/subject.yaml"]).expect_code(0);
    let report = workdir.run(&["run", "new/my test/campaign.yaml", "--seed", "1", "--json"]).expect_code(0).json();
    let faults = report["faults"].as_array().expect("the faults are an array");
    assert!(faults.iter().any(|fault| fault["name"] == "power-cut" && fault["bit"] == true), "{report}");
}

#[test]
fn without_its_fsync_the_server_of_init_fails_and_the_failure_shrinks() {
    require!(python, fuse);
    reserve(Load::Medium);

    let workdir = TestDirectory::new();
    workdir.run(&["init"]).expect_code(0).expect_output("delete the line `os.fsync(self.log)`");
    let server = workdir.read("server.py");
    let edited: Vec<&str> = server.lines().filter(|line| !line.contains("os.fsync(self.log)")).collect();
    assert_eq!(edited.len() + 1, server.lines().count(), "the edit removes exactly one line");
    workdir.file("server.py", &edited.join("\n"));
    // A shorter fault phase keeps the test fast.
    workdir.file("campaign.yaml", &workdir.read("campaign.yaml").replace("faults: 8s", "faults: 4s"));
    workdir.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(1).expect_output("linearizable: violated");

    let shrunk = workdir.run(&["shrink", "latest", "--json"]).expect_code(0).json();
    assert_eq!(shrunk["after"]["faults"], 1, "{shrunk}");
    assert!(shrunk["after"]["operations"].as_u64().is_some_and(|operations| operations <= 50), "{shrunk}");
    assert!(workdir.read("store/latest/shrunk/plan.yaml").contains("power-cut"));
}

#[test]
fn a_node_log_cannot_control_the_terminal_or_github() {
    require!(python);

    let workdir = TestDirectory::new();
    let node = workdir.file("node.sh", "#!/bin/sh\nprintf '\\033[31mred\\n::error::x\\n##[error]y\\n' >&2\nexit 1\n");
    fs::set_permissions(node, fs::Permissions::from_mode(0o755)).expect("the script can be made executable");
    workdir.run(&["init"]).expect_code(0);
    workdir.file("subject.yaml", &workdir.read("subject.yaml").replace("python3, server.py", "./node.sh"));
    for command in [
        "subject check subject.yaml",
        "run campaign.yaml",
        "run campaign.yaml --json",
        "maelstrom test -w echo --bin ./node.sh --node-count 1 --time-limit 1 --log-stderr",
    ] {
        assert_harmless(&workdir.run(&command.split(' ').collect::<Vec<_>>()));
    }
}

/// Runs each line of the tutorial's `sh` blocks in one empty directory.
///
/// A command must succeed unless it ends in the comment `# exits with code N`. If a `text` block
/// follows, its last line must be part of the command's output. The other lines of a sample may
/// contain times and values that vary.
#[test]
fn tutorial_commands_work() {
    require!(python, fuse);
    reserve(Load::Medium);

    let workdir = TestDirectory::new();
    let bin = TestDirectory::new();
    std::os::unix::fs::symlink(program(), bin.path().join("hearsay")).unwrap();
    let search_path = format!("{}:{}", bin.path().display(), skip::search_path());
    let collapse = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");

    let mut output = String::new();
    for block in Page::parse(&read(&top().join("docs/tutorial.md"))).code_blocks {
        if block.language == "sh" {
            for line in block.text.lines() {
                println!("$ {line}");
                let code = line.split_once("# exits with code ").map_or(0, |(_, code)| code.parse().unwrap());
                let mut shell = Command::new("sh");
                shell.args(["-c", line]).current_dir(workdir.path()).env("PATH", &search_path).stdin(Stdio::null());
                shell.env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY");
                let ended = ProcessOutput::from(shell.output().expect("the shell starts"));
                ended.expect_code(code);
                output = ended.stdout;
            }
        } else if block.language == "text" {
            let sample = block.text.lines().last().expect("the sample is not empty");
            assert!(collapse(&output).contains(&collapse(sample)), "the tutorial shows `{sample}`, but got:\n{output}");
        }
    }

    // The shrunk plan must still contain the cause of the failure.
    let runs = fs::read_dir(workdir.path().join("store/my-campaign")).expect("the tutorial ran its campaign");
    let shrunk = runs.map(|run| run.unwrap().path().join("shrunk/plan.yaml")).find(|plan| plan.exists());
    let plan = hearsay::plan::Plan::load(&shrunk.expect("the tutorial shrank a run")).unwrap();
    assert!(plan.faults.iter().any(|planned| planned.fault.kind() == "power-cut"));
}
