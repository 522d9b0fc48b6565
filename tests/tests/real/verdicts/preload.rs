//! Runs that start with data.

use hearsay_tests::reports::preload_facts;
use hearsay_tests::{TestDirectory, require};

const WIPE: &str = "wipe: {target: n2, for: 200ms, quiet: 0s, weight: 0}";

/// Writes a campaign for the store in `preload.py`.
fn store(flaw: &str, settings: &str, kinds: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("store.py", include_str!("preload.py"));
    let subject = format!(
        "subject: store\nnodes: 2\nstart: [python3, store.py, {flaw}, '{{node}}', '{{data}}', '{{files}}']\n\
         ready: {{tcp: '{{address}}:7000'}}\nclient: {{program: [python3, store.py]}}\ndeletes: permanent\n"
    );
    place.file("subject.yaml", &subject);
    let campaign = format!(
        "campaign: full\nsubject: subject.yaml\npreload: {{keys: 200, value_bytes: 40, clients: 2, {settings}}}\n\
         workload: {{register: {{keys: 2, clients: 2, rate: 40, client_timeout: 5s}}}}\n\
         phases: {{warmup: 1s, faults: 3s, healed: 1s, converge_within: 2s}}\n\
         faults: {{between: 500ms, kinds: [{kinds}]}}\nexpect: {{convergence: any, preload: holds}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place
}

#[test]
fn one_lost_or_truncated_key_is_named() {
    require!(python);

    for (flaw, code, text) in [("loses-one", 3, "is missing"), ("truncates", 1, "has a corrupt value")] {
        let place = store(flaw, "changes: 0", WIPE);
        let finding = format!("On n2, hearsay-0000123 {text}");
        place.run_line("run campaign.yaml --seed 1").expect_code(code).expect_output(&finding);
        place.run_line("check store/latest").expect_code(code).expect_output(&finding);
    }
}

#[test]
fn missed_changes_are_stale_or_resurrected_even_in_a_sample() {
    require!(python);

    let place = store("skips-updates", "changes: 20, sample: 5", "pause: {nodes: one, for: 200ms}");
    let output = place.run_line("run campaign.yaml --seed 1");
    output.expect_code(3).expect_output("Stale keys").expect_output("Resurrected keys").expect_output("a sample of");
}

#[test]
fn a_wipe_waits_for_a_refill_that_outlasts_the_deadline() {
    require!(python);

    let place = store("slow", "changes: 4", &format!("{WIPE}, {}", WIPE.replace("n2", "n1")));
    let output = place.run_line("run campaign.yaml --seed 1");
    output.expect_code(0).expect_output("200 preloaded keys on every replica");
}

#[test]
fn a_wipe_does_not_excuse_changes_that_no_node_has_applied() {
    require!(python);

    let place = store("ignores-changes", "changes: 20", WIPE);
    // The wipe follows almost all changes.
    place.run_line("run campaign.yaml --seed 1 --set warmup=10s --set phases.faults=1500ms").expect_code(1);
    let facts = preload_facts(&place);
    let count = |name: &str| facts[name].as_u64().expect("the count is a number");
    assert!(count("optional_deletes") < count("deletes") / 2, "{facts}");
}

#[test]
fn a_fault_interrupts_a_node_that_refuses_requests_during_its_refill() {
    require!(python);

    let place =
        store("refuses", "changes: 0", &format!("{WIPE}, partition: {{shapes: halves, for: 500ms, at_least: 2}}"));
    place.run_line("run campaign.yaml --seed 1 --set warmup=3s --set phases.faults=5s").expect_code(0);
    assert!(preload_facts(&place)["faults_during_transfers"][0].is_string());
}

#[test]
fn a_store_that_acknowledges_and_drops_keys_has_lost_them() {
    require!(python);

    for flaw in ["forgets", "fills-up"] {
        let output = store(flaw, "changes: 0", WIPE).run_line("run campaign.yaml --seed 1");
        output.expect_code(1).expect_output("Lost keys");
    }
}

#[test]
fn a_later_read_does_not_excuse_a_wrong_read_of_a_linearizable_store() {
    require!(python);

    for (flaw, code, text) in [("none", 0, "200 preloaded keys"), ("cold", 1, "hearsay-0000123 is missing")] {
        let place = store(flaw, "", WIPE);
        let campaign = "campaign: cold\nsubject: subject.yaml\ncluster: {nodes: 1}\npreload: {keys: 200, clients: 2}\n\
                        workload: {register: {keys: 2, clients: 2, rate: 40, client_timeout: 5s}}\n\
                        phases: {warmup: 5s}\nexpect: {linearizable: holds}\n";
        place.file("campaign.yaml", campaign);
        place.run_line("run campaign.yaml --seed 1").expect_code(code).expect_output(text);
    }
}

#[test]
fn a_clock_fault_excuses_only_the_changes_within_its_offset() {
    require!(python);

    let place = store("ignores-changes", "changes: 20", "clock: {nodes: one, offset: 20ms, for: 500ms}");
    place.run_line("run campaign.yaml --seed 1").expect_code(1).expect_output("Stale keys");
}

#[test]
fn real_nodes_keep_their_keys_under_both_policies() {
    let place = TestDirectory::new();
    let campaign = format!(
        "campaign: full\ncluster: {{nodes: 4}}\npreload: {{keys: 2500, value_bytes: 50, clients: 32}}\n\
         workload: {{register: {{keys: 5, clients: 3, rate: 50}}}}\nphases: {{warmup: 1s, faults: 2s, healed: 1s}}\n\
         faults: {{between: 500ms, kinds: [{WIPE}]}}\nexpect: {{convergence: holds}}\n"
    );
    place.file("campaign.yaml", &campaign);
    for policy in ["lww", "dcc"] {
        let output = place.run_line(&format!("run campaign.yaml --seed 1 --set conflict={policy}"));
        output.expect_code(0).expect_output("2500 preloaded keys on every replica");
    }
}
