//! Generated logs of correct stores. Neither the usual extra fields nor the route may change their verdicts.

use std::io::Read;

use hearsay_checkers::import::{Reading, Settings};
use hearsay_checkers::stream::check_compact;
use hearsay_checkers::{Case, CheckOptions, Judgement, judge, linearizations};
use proptest::prelude::*;

use super::readings::check;

const HEADER: &str = "client,op,key,value,status,start_ms,end_ms";
const EXTRA: &str = "request_id,seq,latency_ms,lat,size,attempt,retries,host,thread,level,region,pod,cached,phase,path";

#[derive(Clone, Copy, Debug)]
struct Step {
    client: usize,
    key: usize,
    is_write: bool,
    pause: u64,
    duration: u64,
    random: usize,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let parts = (0..4_usize, 0..2_usize, any::<bool>(), 0..3_u64, 0..6_u64, 0..1_usize << 30);
    let step = parts.prop_map(|(client, key, is_write, pause, duration, random)| Step {
        client,
        key,
        is_write,
        pause,
        duration,
        random,
    });
    prop_oneof![prop::collection::vec(step.clone(), 3..12), prop::collection::vec(step, 12..120)]
}

/// Returns the rows of a store whose operations take effect when they start. If the store `lags`, a client
/// often gets the version that it saw last.
fn rows(steps: &[Step], prefix: &str, lags: bool, spacing: u64) -> Vec<String> {
    let mut now = 1_760_000_000_000;
    let mut free = [0; 4];
    let mut current = [0; 2];
    let mut seen = [[0; 2]; 4];
    let row = |&Step { client, key, is_write, pause, duration, random }: &Step| {
        now = free[client].max(now + pause + spacing);
        free[client] = now + duration;
        current[key] += u64::from(is_write);
        if is_write || !lags || random % 2 == 0 {
            seen[client][key] = current[key];
        }
        let status = if random % 13 == 0 { "timeout" } else { "ok" };
        let has_value = seen[client][key] > 0 && (is_write || status == "ok");
        let value = if has_value { format!("{prefix}{}", seen[client][key]) } else { String::new() };
        format!("c{client},{},k{key},{value},{status},{now},{}", if is_write { "write" } else { "read" }, free[client])
    };
    steps.iter().map(row).collect()
}

fn extra_cells(at: usize, &Step { client, key, is_write, duration, random, .. }: &Step) -> String {
    let [size, retries, host, thread, region] = [4, 8, 12, 16, 20].map(|shift| (random >> shift) % 3);
    let size = if is_write { (size + 1).to_string() } else { String::new() };
    let cached = if is_write { String::new() } else { (random % 5 == 0).to_string() };
    let level = if retries == 2 { "DEBUG" } else { "INFO" };
    format!(
        "r{random:x},{at},{duration},{duration},{size},{},{retries},n{host},pool-{thread},{level},eu-{region},app-{},{cached},p{},/k{key}",
        retries + 1,
        client / 2,
        at / 10
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn extra_fields_change_no_verdict(steps in steps(), prefix in "v?", lags: bool, is_sequential: bool) {
        let rows = rows(&steps, &prefix, lags, if is_sequential { 6 } else { 0 });
        let plain = format!("{HEADER}\n{}\n", rows.join("\n"));
        let cells = rows.iter().enumerate().map(|(at, row)| format!("{row},{}\n", extra_cells(at, &steps[at])));
        let log = format!("{HEADER},{EXTRA}\n{}", cells.collect::<String>());
        // Without results or errors, another field could have those roles.
        let mut reading = Reading::default();
        reading.assume("fields.outcome", &["status"]).unwrap();
        // In a few rows, two clients of one pod look like a session that reconnects.
        if steps.len() < 30 {
            reading.assume("contents.pod", &["ignored"]).unwrap();
        }
        // A field that never changes could name the only session.
        if steps.len() <= 10 {
            reading.assume("contents.phase", &["ignored"]).unwrap();
        }
        prop_assume!(rows.iter().any(|row| row.contains("read") && !row.contains(",,")));

        for model in ["linearizable", "read-your-writes", "monotonic-reads"] {
            let [expected, found] = [&plain, &log].map(|log| check(log, model, reading.clone()).0);
            prop_assert_eq!(found.judgement, expected.judgement, "{}{:?}", log, found.explanation);
        }
    }

    #[test]
    fn the_compact_form_of_rows_gives_the_result_of_the_records(
        steps in steps(),
        prefix in "v?",
        lags: bool,
        spacing in 0..2_u64,
        edit in 0..16_usize,
    ) {
        let mut rows = rows(&steps, &prefix, lags, spacing);
        let edits = [("c1", "c2"), ("c0", ""), ("c", "nemesis"), (",ok", ",fail"), (",ok", ".0,ok"), (",,", ",0,")];
        if let Some((from, to)) = edits.get(edit) {
            rows[2] = rows[2].replace(from, to);
        }
        rows.rotate_left(steps[0].random % steps.len());
        let log = format!("{HEADER}\n{}\n", rows.join("\n"));

        let mut settings = Settings::default();
        settings.interpret_for_built_in_models(&[]);
        let models = ["linearizable".to_owned()];
        let open = &mut || Ok(Box::new(log.as_bytes()) as Box<dyn Read>);
        let Some(compact) = check_compact(open, log.len() as u64, &settings, &models, &CheckOptions::default) else {
            prop_assert!(lags || spacing == 0 || edit < edits.len() || steps.len() < 30, "declined: {}", log);
            return Ok(());
        };

        let recording = settings.read(&mut [("", &mut log.as_bytes())]).recording.unwrap();
        prop_assert_eq!(&compact.notes, &[recording.notes.clone(), recording.operations().unwrap().notes].concat());
        let case = Case { recording: Some(recording), ..Case::default() };
        let options = CheckOptions::default();
        prop_assert_eq!(compact.verdicts[0].judgement, Judgement::Holds);
        prop_assert_eq!(&compact.verdicts, &judge(&case, &models, &options).unwrap(), "{}", log);
        prop_assert_eq!(compact.linearizations(&models[0], &options), linearizations(&case, &models[0], &options));
    }
}

#[test]
fn the_compact_form_declines_a_process_that_overlaps_itself() {
    for (client, is_accepted) in [(2, true), (1, false)] {
        let log = format!("{HEADER}\n1,write,k,a,ok,1,2\n1,read,k,a,ok,3,6\n{client},read,k,a,ok,4,5\n");
        let open = &mut || Ok(Box::new(log.as_bytes()) as Box<dyn Read>);
        let compact = check_compact(open, log.len() as u64, &Settings::default(), &[], &CheckOptions::default);
        assert_eq!(compact.is_some(), is_accepted);
    }
}
