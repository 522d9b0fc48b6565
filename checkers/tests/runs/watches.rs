//! Tests of deletes and stalls in the `watch` model.

use hearsay_checkers::{FaultWindow, Judgement, has_nothing_to_judge};
use serde_json::json;

use super::script::{MILLISECOND, expect, imported, run, verdict};
use crate::support::database::draw;

#[test]
fn delete_events_must_match_the_deletes() {
    for (script, expected) in [
        ("delete; write 2; watch =[1,null,2]", "holds"),
        ("delete; delete; write 2; watch =[1,null,2]", "holds"),
        ("delete; delete; write 2; watch =[1,null,null,2]; watch =[null,2]", "holds"),
        ("delete info; write 2; watch =[1,2]", "holds"),
        ("delete info; write 2; watch =[1,2,null]", "holds"),
        ("delete; write 2; delete; final-watch =[1,null] p1; final-watch =[] p1; final-watch =[]", "holds"),
        ("delete; write 2; watch =[1,null]; watch =[null,2]", "holds"),
        ("delete; write 2; watch =[1,2]", "missed-delete"),
        ("delete; final-watch =[1]", "missed-delete"),
        ("delete info; write 2; watch =[1,null,2]; watch =[1,2]", "missed-delete"),
        ("delete info; write 2; watch =[1,null]; watch =[1,2]", "missed-delete"),
        ("delete; write 2; watch =[1,null,null,2]", "unexpected-delete"),
        ("delete info; write 2; watch =[1,null,2,null]", "unexpected-delete"),
        ("write 2; delete; watch =[1,null,2]", "unexpected-delete"),
        ("write 2; delete; watch =[1,null]", "unexpected-delete"),
        ("watch =[1,null]; delete", "unexpected-delete"),
        ("delete; watch =[null,null]", "unexpected-delete"),
        ("delete fail; watch =[1,null]", "failed-write-read"),
        ("watch =[1,null]", "thin-air"),
        ("delete; write 2; final-watch =[1,null]", "missed-change"),
        ("delete info; watch =[1,null]; final-watch =[1]", "missed-change"),
        ("delete; write 2; write 3; watch =[1,null,3]", "missed-change"),
        ("delete; write 2; watch =[2,null,1]", "other-order"),
        ("delete; watch =[1,null,1]", "repeated"),
        ("delete; write null; watch =[1,null,null]", "unknown"),
    ] {
        expect("watch", &format!("write 1; {script}"), expected);
    }
}

#[test]
fn imported_watches_must_report_deletes() {
    let judgement = |seen| verdict("watch", &imported(&format!("write 1; delete; write 2; watch ={seen}"))).judgement;
    assert_eq!([judgement("[1,2]"), judgement("[1,null,2]")], [Judgement::Violated, Judgement::Holds]);
    assert_eq!(judgement("[1,'DELETE',2]"), Judgement::Unknown);
}

/// Simulates a store that reports each delete `copies` times. Operation `n` takes effect at time
/// `100 n`, unless it is lost. Each watcher runs at most every fourth operation.
fn simulate(mut seed: u64, length: usize, copies: usize) -> String {
    let mut draw = |below| draw(&mut seed, below);
    let reports_absent = draw(2) == 0;
    let spread = [40, 200, 900][draw(3)];
    let mut script = String::new();
    let mut log = Vec::new();
    let mut is_present = false;
    let mut watchers = [0, 1, 2, 3].map(|process| (process, 0));

    for step in 10..10 + length {
        let now = step * 100;
        if draw(5) < 3 {
            let value = (draw(5) < 3).then_some(step);
            let (outcome, applies) =
                *[("fail", false), ("info", false), ("info", true)].get(draw(14)).unwrap_or(&("", true));
            if applies && (value.is_some() || is_present || reports_absent) {
                log.extend(vec![value; if value.is_some() { 1 } else { copies }]);
                is_present = value.is_some();
            }

            let from = now - 2 - draw(spread);
            let to = if outcome == "info" { from + 1 } else { now + 1 + draw(spread) };
            let call = value.map_or_else(|| "delete".to_owned(), |value| format!("write {value}"));
            script += &format!("{call} {outcome} {from}..{to};");
            continue;
        }

        let (process, cursor) = &mut watchers[step % 4];
        if draw(6) == 0 {
            *process += 4;
            *cursor = draw(log.len() + 1);
        }
        let is_final = draw(3) > 0;
        let may_stop =
            |at: &usize| !is_final || *at == log.len() || (!is_present && (*at == 0 || log[at - 1].is_none()));
        let stops: Vec<usize> = (*cursor..=log.len()).filter(may_stop).collect();
        let stop = stops[draw(stops.len())];

        let f = if is_final { "final-watch" } else { "watch" };
        let seen = json!(log[*cursor..stop]);
        script += &format!("{f} ={seen} p{process} {}..{};", now - 1 - draw(190), now + 1 + draw(190));
        *cursor = stop;
    }
    script
}

#[test]
fn a_correct_store_with_deletes_is_never_accused() {
    for seed in 0..3000 {
        let script = simulate(seed, 5 + seed as usize % 40, 1);
        let verdict = verdict("watch", &run(&script));
        assert!(verdict.judgement == Judgement::Holds || has_nothing_to_judge(&verdict), "{script}\n{verdict:#?}");
    }
}

#[test]
fn a_store_that_drops_or_repeats_all_deletes_is_caught() {
    for copies in [0, 2] {
        let is_caught =
            |seed: &u64| verdict("watch", &run(&simulate(*seed, 300, copies))).judgement == Judgement::Violated;
        let caught = (0..30).filter(is_caught).count();
        assert!(caught >= 27, "{copies} copies: {caught} of 30");
    }
}

#[test]
fn only_repeated_timeouts_at_a_healthy_node_are_stalls() {
    let script = |stalls: usize, times: &str, other: &str| {
        format!(
            "write 1; write 2; watch =[1,2]; {} write 3 {other}",
            format!("final-watch info {times};").repeat(stalls)
        )
    };
    let stalled = script(3, "9000..10000", "9500..9501");
    expect("watch", &stalled, "unknown");
    assert!(!has_nothing_to_judge(&verdict("watch", &run(&stalled))));
    expect("watch", &format!("{stalled}; watch =[9]"), "thin-air");

    expect("watch", &script(2, "9000..10000", "9500..9501"), "holds");
    expect("watch", &script(3, "9000..9010", "9004..9005"), "holds");
    for other in ["9500..9501 @n2", "9500..9501 fail", "9001..9002", "9998..9999"] {
        expect("watch", &script(3, "9000..10000", other), "holds");
    }
    assert_eq!(verdict("watch", &imported(&stalled)).judgement, Judgement::Holds);

    for (healed, expected) in [(1000, Judgement::Unknown), (8000, Judgement::Holds), (9500, Judgement::Holds)] {
        let mut case = run(&stalled);
        case.faults.push(FaultWindow { id: "f1".into(), name: "crash".into(), from: 0, to: healed * MILLISECOND });
        assert_eq!(verdict("watch", &case).judgement, expected, "{healed}");
    }
}
