//! Tests of the comparison between final reads and acknowledged writes.

use hearsay_checkers::lost_writes;

use super::script::{run, summary};
use crate::support::database::draw;

#[track_caller]
fn expect(script: &str, expected: Option<&str>) {
    let verdict = lost_writes(&run(script));
    assert_eq!(verdict.as_ref().map(summary).as_deref(), expected, "{script}\n{verdict:#?}");
}

fn read(value: &str, options: &str) -> String {
    format!("txn [['r','x',null]] =[['r','x',{value}]] {options};")
}

#[test]
fn the_last_final_read_at_each_node_has_every_committed_append() {
    let appends = "txn [['append','x',1],['append','x',2]]; txn [['append','x',3]] info; txn [['append','x',4]] fail";
    for (reads, expected) in [
        (read("[1,2]", ""), None),
        (read("[1]", ""), Some("lost")),
        (read("null", ""), Some("lost")),
        (read("null", "fail"), None),
        (read("[]", "") + &read("[1,2,3]", ""), None),
        (read("[1,2]", "") + &read("[]", ""), Some("lost")),
        (read("[]", "@n2") + &read("[1,2]", ""), Some("lost (liveness)")),
    ] {
        expect(&format!("{appends}; final; {reads}"), expected);
        expect(&format!("{appends}; {reads} final"), None);
    }
}

#[test]
fn a_register_does_not_end_with_a_replaced_value() {
    let update = "txn [['w','x',1]]; txn [['r','x',null],['w','x',2]] =[['r','x',1],['w','x',2]]";
    for (writes, value, expected) in [
        ("txn [['w','x',1]]", "null", Some("lost")),
        ("txn [['w','x',1]] info", "null", None),
        ("txn [['w','x',1]]; txn [['w','x',2]]", "1", None),
        ("txn [['w','x',1],['w','x',2]]", "1", Some("lost")),
        ("txn [['w','x',1],['r','x',1]]", "1", None),
        (update, "1", Some("lost")),
        (update, "2", None),
        (&format!("{update} info"), "1", None),
        (&format!("{update}; txn [['w','x',1]]"), "1", None),
    ] {
        expect(&format!("{writes}; final; {}", read(value, "")), expected);
    }
}

#[test]
fn a_bank_that_ignores_or_repeats_a_transfer_is_caught() {
    for (balances, expected) in [
        ("{'a':-3,'b':3,'c':0}", None),
        ("{'a':0,'b':0}", Some("wrong-balance")),
        ("{'a':-6,'b':6}", Some("wrong-balance")),
        ("{}", Some("wrong-balance")),
    ] {
        expect(&format!("transfer ['a','b',3] #a; transfer ['a','b',3] #a fail; final; read ={balances} #a"), expected);
    }
}

#[test]
fn balances_agree_with_an_enumeration_of_all_subsets() {
    for mut seed in 0..500 {
        let mut script = String::new();
        let mut possible = vec![[0_i64; 3]];
        for _ in 0..7 {
            let from = draw(&mut seed, 3);
            let to = draw(&mut seed, 3);
            let amount = 1 + draw(&mut seed, 5) as i64;
            let outcome = ["", "info", "info"][draw(&mut seed, 3)];
            script += &format!("transfer [{from},{to},{amount}] {outcome};");

            let skipped = if outcome == "info" { possible.clone() } else { Vec::new() };
            for balances in &mut possible {
                balances[from] -= amount;
                balances[to] += amount;
            }
            possible.extend(skipped);
        }

        let [a, b, c] = possible[draw(&mut seed, possible.len())];
        let error = draw(&mut seed, 2) as i64;
        let a = a + error;
        let b = b - error;
        let expected = (!possible.contains(&[a, b, c])).then_some("wrong-balance");
        expect(&format!("{script} final; read ={{'0':{a},'1':{b},'2':{c}}}"), expected);
    }
}

#[test]
fn only_the_bounds_apply_to_many_indeterminate_transfers() {
    let transfers: String = (0..500).map(|at| format!("transfer [{},{},{}] info;", at % 9, at % 8, at % 5)).collect();
    expect(&format!("{transfers} final; read ={{'0':0}}"), None);
    expect(&format!("{transfers} final; read ={{'0':900,'1':-900}}"), Some("wrong-balance"));
}

fn loss_in(script: &str) -> Option<String> {
    hearsay_checkers::lost_writes(&super::script::run(script)).as_ref().map(super::script::summary)
}

#[test]
fn a_message_that_was_polled_once_must_still_be_in_the_final_polls() {
    let full = "poll [['poll']] =[['poll',{'a':[[0,7]]}]]";
    let empty = "poll [['poll']] =[['poll',{}]]";
    let check = |polls: &str| loss_in(&format!("send [['send','a',7]] =[['send','a',[0,7]]]; {full}; final; {polls}"));
    assert_eq!(check(&format!("{empty}; {full}")), None);
    assert_eq!(check(&format!("poll [['poll']] fail; {empty}")), None);
    assert_eq!(check(empty).as_deref(), Some("lost"));
    assert_eq!(check(&format!("{full}; {empty} @n2")).as_deref(), Some("lost (liveness)"));
}

#[test]
fn a_final_watch_must_see_a_value_if_watches_replay_earlier_writes() {
    let check = |before: &str| loss_in(&format!("write 1; {before}; final; final-watch =[]"));
    assert_eq!(check("final-watch =[1]").as_deref(), Some("lost"));
    assert_eq!(check("final-watch =[1]; delete info; write 2"), None);
    assert_eq!(check("final-watch =[] p1; write 2; final-watch =[2] p1"), None);
}
