//! Distinguishes the clients of a history that consists of several files.

use std::collections::BTreeMap;
use std::ops::Range;

use hearsay_history::recording::clients::is_nemesis;
use hearsay_history::recording::datum::Text;
use hearsay_history::recording::{Process, Record};

/// The first and the last time of a process in one file.
type Activity = (Option<u64>, Option<u64>);

/// Renames processes so that the clients of different files stay different. Returns a note if it
/// renamed any.
///
/// `files` gives the name of each file and the positions of its records. Records without a process
/// belong to the client that wrote the file. A process that appears in several files is one client
/// only if the files look like consecutive parts of one log.
pub(crate) fn separate_clients(records: &mut [Record], files: &[(&str, Range<usize>)]) -> Option<String> {
    let is_client = |process: &Process| !matches!(process, Process::Named(name) if is_nemesis(name));
    let mut activities: BTreeMap<&Process, Vec<Activity>> = BTreeMap::new();
    let mut has_one_process_each = true;
    for (_, range) in files {
        let mut of_file: BTreeMap<&Process, Activity> = BTreeMap::new();
        for record in records[range.clone()].iter().filter(|record| is_client(&record.process)) {
            let (first, last) = of_file.entry(&record.process).or_insert((record.time, record.time));
            *first = record.time.min(*first);
            *last = record.time.max(*last);
        }
        has_one_process_each &= of_file.len() <= 1;
        for (process, activity) in of_file {
            activities.entry(process).or_default().push(activity);
        }
    }

    let has_unnamed = activities.remove(&Process::Unnamed).is_some();
    let collides = activities.into_values().any(|mut all| {
        all.sort_unstable();
        all.windows(2).any(|pair| has_one_process_each || pair[1].0 < pair[0].1)
    });
    if !collides && !has_unnamed {
        return None;
    }

    for (file, range) in files {
        let mut names: BTreeMap<Process, Text> = BTreeMap::new();
        for record in records[range.clone()].iter_mut().filter(|record| is_client(&record.process)) {
            if collides || record.process == Process::Unnamed {
                let name = names.entry(record.process.clone()).or_insert_with(|| match &record.process {
                    _ if has_one_process_each => format!("client {file}").into(),
                    Process::Unnamed => format!("client {file}").into(),
                    process => format!("{process} of {file}").into(),
                });
                record.process = Process::Named(name.clone());
            }
        }
    }

    Some(if collides {
        "Several files use the same process, so their clients are named after the files.".to_owned()
    } else {
        "Each file without a process field counts as one client.".to_owned()
    })
}
