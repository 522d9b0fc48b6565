//! Tests the classification of exits, in new runs and in reports without facts.

use hearsay_core::NodeId;

use super::incidents::Cause;
use super::runtimes::Severity::{Abort, Bug, Deliberate, Exception};
use super::*;
use crate::record::problem::{Problem, ProblemKind};

fn exit(code: u8, log: &str) -> Exit {
    Exit::of_process(NodeId(1), &format!("exit status: {code}"), &CrashLog::new(log), log, String::new())
}

#[test]
fn a_signature_has_the_error_and_its_place_but_no_data() {
    for (code, log, expected) in [
        (101, "thread 'main' panicked at src/wal.rs:9:5:\nentry 4 is gone\nnote: more", "entry is gone at wal.rs:9"),
        (
            2,
            "panic: bad term 7\n\ngoroutine 1 [running]:\nlog.Panicf()\n\t/go/src/log/log.go:4 +0x1\n\
             main.load()\n\t/db/main.go:12 +0x2",
            "panic bad term at main.go:12",
        ),
        (2, "fatal error: concurrent map writes\nmain.put()\n\t/db/main.go:3", "fatal error concurrent map writes"),
        (
            1,
            "Exception in thread \"main\" java.lang.NullPointerException\n\
             \tat java.base/java.util.Objects.requireNonNull(Objects.java:209)\n\tat Db.load(Db.java:8)",
            "java lang NullPointerException at Db.java:8",
        ),
        (3, "db.Corrupt: /tmp/try-abc/wal\n\tat Db.load(Db.java:8)", "db Corrupt at Db.java:8"),
        (1, "TypeError: no key\n    at load (/db/a.js:4:2)\n\nNode.js v20", "TypeError no key at a.js:4"),
        (
            1,
            "Traceback (most recent call last):\n  File \"/db/a.py\", line 9, in <module>\n    load()\n  \
             File \"/db/a.py\", line 3, in load\n    data[key]\nKeyError: 'apple'",
            "KeyError at a.py:3",
        ),
        (1, "Traceback (most recent call last):\n  File \"a.py\", line 3, in serve\nKeyError: 1", "KeyError at a.py:3"),
        (
            1,
            "Traceback (most recent call last):\n  File \"a.py\", line 3, in load\nKeyError: 1\n\n\
             The above exception was the direct cause of the following exception:\n\n\
             Traceback (most recent call last):\n  File \"a.py\", line 9, in <module>\nRuntimeError: no start",
            "RuntimeError no start at a.py:9, caused by KeyError at a.py:3",
        ),
        (
            1,
            "Exception in thread \"main\" Failed\n\tat Db.main(Db.java:2)\nCaused by: Corrupt\n\tat Db.load(Db.java:8)",
            "Failed at Db.java:2, caused by Corrupt at Db.java:8",
        ),
        (1, "2026/03/14 10:00:01 cannot open /tmp/try-abc/wal", "cannot open"),
        (1, "request failed\nserving", "exit status: 1"),
        (139, "request failed", "exit status: 139"),
    ] {
        assert_eq!(exit(code, log).signature, expected, "{log}");
    }
}

#[test]
fn a_crash_counts_even_if_the_excerpt_omits_it() {
    let noise = |word: &str| format!("got signal {word}\n{}", "serving\n".repeat(30));
    let log = format!("{}panic: gone\ngoroutine 1 [running]:\n{}", noise("a"), ["b", "c", "d"].map(noise).concat());
    assert!(!CrashLog::new(&log).excerpt().contains("panic"));
    assert_eq!((exit(2, &log).severity, exit(2, &log).crash.as_str()), (Abort, "panic: gone"));
}

#[test]
fn the_cause_of_an_exit_ignores_numbers_and_warnings() {
    let noise = "WARN Unexpected exception\njava.lang.NullPointerException: zkDb\n\tat Error.fatal(A.java:1)";
    for (log, expected) in [
        ("an error\nfatal: the log starts after 101\nbye".to_owned(), "fatal the log starts after"),
        (format!("ERROR exiting\njava.io.EOFException\n{noise}"), "java io EOFException"),
        ("leader in term 3".to_owned(), ""),
    ] {
        assert_eq!(exit(1, &log).cause_words(), expected);
    }
}

#[test]
fn the_sentences_of_earlier_releases_keep_their_meaning() {
    let facts = |kind, message: &str| Facts::infer([], &[Problem::new(kind, message.to_owned())]);
    for (message, severity, crash) in [
        ("n3 ended by itself: entry 17 of 5 is missing", Abort, "entry # of # is missing"),
        ("n3 exited unexpectedly: entry 17 of 5 is missing", Abort, "entry # of # is missing"),
        (
            "n3 ended by itself (exit status: 101); the end of its log:\nthread 'main' panicked at x.rs:1:2:\n\
             entry 4 of 12 is missing\nnote: more",
            Abort,
            "entry # of # is missing",
        ),
        ("n3 ended by itself (signal: 9); the end of its log:\nit exited unexpectedly: no", Deliberate, ""),
        ("n3 exited unexpectedly (signal: 11 (SIGSEGV)) during the final shutdown", Bug, ""),
        ("n3 exited unexpectedly (exit status: 2); from its log:\npanic: at 0xc0f1\ngoroutine 1", Abort, "panic: at #"),
        ("n3 exited unexpectedly (exit status: 1); from its log:\nException in thread \"main\" E", Exception, "E"),
    ] {
        let withheld = format!("possibly because the machine was overloaded: {message}");
        for facts in [facts(ProblemKind::NodeDied, message), facts(ProblemKind::DidNotEnd, &withheld)] {
            let exit = facts.main_exit().unwrap();
            assert_eq!(
                (exit.node, exit.severity, exit.crash.as_str()),
                (Some(NodeId(3)), severity, crash),
                "{message}"
            );
        }
    }

    for (kind, message, cause) in [
        (ProblemKind::DidNotEnd, "Hearsay cut a shutdown short: it killed n1", Some(Cause::KilledAtStop)),
        (ProblemKind::Harness, "the store is full: store has no space", Some(Cause::HarnessFailed)),
        (ProblemKind::Harness, "a node could not be launched: on n1", Some(Cause::HarnessFailed)),
        (ProblemKind::DidNotEnd, "the run was interrupted", None),
    ] {
        let facts = facts(kind, message);
        assert_eq!((facts.incidents.first().map(|it| it.cause), facts.exits.len()), (cause, 0), "{message}");
    }
}
