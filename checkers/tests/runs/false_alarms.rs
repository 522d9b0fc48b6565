//! Correct histories that resemble a violation, each next to the violation that it resembles.

use hearsay_checkers::{CheckOptions, NilReads, dsl, judge};

use super::script::{expect, summary};

#[test]
fn a_scan_may_return_a_value_that_was_written_again() {
    let scan = "scan 9 #k =[['k1',3]]";
    for (changes, expected) in [
        ("write 1 #k1; write 3 #k1", "holds"),
        ("write 3 #k1 info; delete #k1", "holds"),
        ("write 1 #k1; write 3 #k1 fail", "stale"),
        ("write 3 #k1; delete #k1", "resurrected"),
    ] {
        expect("scans", &format!("write 3 #k1; {changes}; {scan}"), expected);
    }
}

#[test]
fn an_owner_keeps_its_token_until_it_has_released_every_hold() {
    let acquire = "acquire {'owner':'a'} ={'owner':'a','token':5}";
    let release = "release {'owner':'a'}";
    for (between, expected) in [
        (format!("{acquire}; {release}"), "holds"),
        (format!("acquire {{'owner':'a'}} info; {release}"), "holds"),
        (format!("{acquire}; {release}; {release}"), "equal-token"),
        (release.to_owned(), "equal-token"),
    ] {
        expect("fenced-lock", &format!("{acquire}; {between}; {acquire}"), expected);
    }
}

#[test]
fn only_some_reads_of_an_absent_key_may_report_a_version() {
    let operation = |f: &str, argument: &str, result: &str| {
        format!(
            "{{:process 0 :type :invoke :f :{f} :value {argument}}}\n{{:process 0 :type :ok :f :{f} :value {result}}}\n"
        )
    };
    let [early, late, bare, last] =
        ["nil :version 4", "nil :version 5", "nil", "1 :version 6"].map(|result| operation("read", "nil", result));
    let write = operation("write", "1", "1 :version 6");
    let options = CheckOptions { nil_reads: Some(NilReads::Absent), ..CheckOptions::default() };

    for (operations, expected) in [
        ([&early, &bare, &late, &write], "holds"),
        ([&early, &late, &write, &bare], "stale-read"),
        ([&late, &bare, &early, &write], "stale-read"),
    ] {
        let text = format!("{}{last}", operations.map(String::as_str).concat());
        let verdicts = judge(&dsl::case(&text).unwrap(), &["linearizable"], &options).unwrap();
        assert_eq!(summary(&verdicts[0]), expected, "{text}");
    }
}
