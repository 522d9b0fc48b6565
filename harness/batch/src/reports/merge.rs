//! `hearsay merge`: combines the results of several machines into one batch (a [`BatchTally`]). Each
//! machine runs one shard, which is a subset of the seeds. Missing, duplicate, inconsistent or
//! damaged results are reported and prevent the batch from passing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use hearsay_report::BatchTally;
use hearsay_report::batch::matrix::Matrix;

use super::results::{Results, find, read};
use crate::Shard;

/// The results in a file, with the file's path.
type LoadedResults = (PathBuf, Results);

/// Merges the results files at or below `search_paths`, and returns the batch, its matrix and the
/// number of files. `shards` is the number of shards that must be present; by default the files
/// state it.
pub fn merge(search_paths: &[PathBuf], shards: Option<u64>) -> (BatchTally, Matrix, usize) {
    let mut batch = BatchTally::default();
    let found = collect(search_paths, &mut batch.problems);
    join(&found, shards, &mut batch);
    let mut matrix = Matrix::default();
    for (_, results) in &found {
        matrix.add(results.matrix.clone());
    }
    matrix.copy_outcomes(&batch);
    (batch, matrix, found.len())
}

/// Reads each results file once.
fn collect(search_paths: &[PathBuf], problems: &mut BTreeMap<String, String>) -> Vec<LoadedResults> {
    let mut paths = BTreeSet::new();
    for search_path in search_paths {
        match find(search_path) {
            Ok(found) if found.is_empty() => {
                let message = "the directory contains no results file: nothing ran, or the upload failed".to_owned();
                problems.insert(format!("{} is empty", search_path.display()), message);
            }
            // Canonicalize to deduplicate, because one argument may contain another.
            Ok(found) => paths.extend(found.into_iter().map(|path| path.canonicalize().unwrap_or(path))),
            Err(error) => {
                let message = format!(
                    "cannot read the path: {error}; its runs did not happen, or their results were \
                         not copied here"
                );
                problems.insert(format!("{} is missing", search_path.display()), message);
            }
        }
    }

    let current_dir = std::env::current_dir().unwrap_or_default();
    let mut all = Vec::new();
    for path in paths {
        let path = path.strip_prefix(&current_dir).map(Path::to_owned).unwrap_or(path);
        match read(&path) {
            Ok(results) => all.push((path, results)),
            Err(error) => {
                problems.insert(format!("{} cannot be used", path.display()), error.to_string());
            }
        }
    }
    all
}

/// Adds up the tallies and records inconsistencies as problems.
fn join(found: &[LoadedResults], shards: Option<u64>, night: &mut BatchTally) {
    // A campaign that runs with two commands, such as simulated and real, counts as two.
    let mut by_campaign: BTreeMap<(&str, &str), Vec<&LoadedResults>> = BTreeMap::new();
    for file in found {
        // A file can itself hold merged results, which may lack a shard.
        night.problems.extend(file.1.night.problems.clone());
        if file.1.night.campaigns.is_empty() {
            let message = "its batch ended before the first run; repeat that batch".to_owned();
            night.problems.insert(format!("{} has no campaigns", file.0.display()), message);
        }
        for tally in &file.1.night.campaigns {
            let key = (tally.campaign.as_str(), tally.command.as_str());
            by_campaign.entry(key).or_default().push(file);
            match night
                .campaigns
                .iter_mut()
                .find(|existing| (existing.campaign.as_str(), existing.command.as_str()) == key)
            {
                Some(existing) => existing.add(tally.clone()),
                None => night.campaigns.push(tally.clone()),
            }
        }
    }

    let of = shards.or_else(|| found.iter().map(|(_, results)| results.shard.of).max()).unwrap_or(1);
    let is_present = |shard: &Shard| found.iter().any(|(_, results)| results.shard == *shard);
    // Unsharded results are complete on their own, even next to sharded ones.
    let is_sharded = shards.is_some() || of > 1;
    let expected: Vec<Shard> =
        if is_sharded { (1..=of).map(|number| Shard { of, number }).collect() } else { Vec::new() };
    for shard in expected.iter().filter(|shard| !is_present(shard)) {
        let message = "the shard has no results: it did not run, or its results were not copied here".to_owned();
        night.problems.insert(format!("shard {shard} is missing"), message);
    }

    for ((name, command), files) in &by_campaign {
        let is_unsharded = shards.is_none() && files.iter().all(|(_, results)| results.shard == Shard::WHOLE);
        let has = |shard: &Shard| files.iter().any(|(_, results)| results.shard == *shard);
        for shard in expected.iter().filter(|shard| !is_unsharded && is_present(shard) && !has(shard)) {
            night
                .problems
                .insert(format!("shard {shard} did not run {name}"), format!("other shards ran it with: {command}"));
        }

        for (at, (path, results)) in files.iter().enumerate() {
            let shard = results.shard;
            let path = path.display();
            if !is_unsharded && shard.of != of {
                let message = format!("the results of {name} should come from {of} shards");
                night.problems.insert(format!("{path} belongs to shard {shard}"), message);
            }
            if let Some((other, _)) = files[..at].iter().find(|(_, other)| other.shard == shard) {
                let message =
                    format!("{name} is in both {} and {path}, so its runs are counted twice", other.display());
                night.problems.insert(format!("shard {shard} appears twice"), message);
            }
        }

        let seeds =
            describe_disagreement(files, |results| results.seeds.clone().unwrap_or_else(|| "random seeds".to_owned()));
        if let Some(message) = seeds
            && !is_unsharded
        {
            let message = format!(
                "the shards used different seed ranges: {message}; give every shard the same --seed and \
                 --seeds"
            );
            night.problems.insert(format!("the seeds of {name} differ"), message);
        }
        if let Some(message) = describe_different_campaigns(files, name) {
            night.problems.insert(format!("the campaign {name} differs between shards"), message);
        }
    }

    let notes: BTreeSet<&String> = found.iter().flat_map(|(_, results)| &results.night.notes).collect();
    night.notes.extend(notes.into_iter().cloned());

    let all: Vec<&LoadedResults> = found.iter().collect();
    let commits = describe_disagreement(&all, |results| results.commit.clone());
    night.notes.extend(commits.map(|message| format!("The results come from different commits: {message}.")));
}

/// Describes the first two files that ran different campaigns under this name, if any.
fn describe_different_campaigns(files: &[&LoadedResults], name: &str) -> Option<String> {
    // A file with a fingerprint can be compared in more detail.
    let (path, first) = files.iter().min_by_key(|(_, results)| !results.fingerprints.contains_key(name))?;
    let (other, part) = files.iter().find_map(|(other, results)| Some((other, first.difference(results, name)?)))?;
    Some(format!(
        "{} and {} come from different {part}; give every shard the same files",
        path.display(),
        other.display()
    ))
}

/// Describes the first two files that disagree about `value`, if any.
fn describe_disagreement(files: &[&LoadedResults], value: impl Fn(&Results) -> String) -> Option<String> {
    let (path, first) = files.first().map(|(path, results)| (path, value(results)))?;
    let (other, second) =
        files.iter().map(|(path, results)| (path, value(results))).find(|(_, second)| *second != first)?;
    Some(format!("{first} in {}, {second} in {}", path.display(), other.display()))
}

#[cfg(test)]
mod tests {
    use super::super::fingerprint::Fingerprint;
    use super::*;
    use hearsay_engine::exit::Outcome;
    use hearsay_report::CampaignTally;

    /// Returns the results of a shard whose campaigns all ran as expected.
    fn part(number: u64, of: u64, campaigns: &[&str]) -> LoadedResults {
        let tally = |name: &&str| {
            let mut tally = CampaignTally::new(name, "hearsay run");
            tally.outcome = Outcome::AsExpected;
            tally.by_outcome.insert(Outcome::AsExpected, 5);
            tally
        };
        let night = BatchTally { campaigns: campaigns.iter().map(tally).collect(), ..BatchTally::default() };
        let results = Results::of(Shard { of, number }, night);
        (PathBuf::from(format!("{number}.json")), results)
    }

    fn joined(files: &[LoadedResults], shards: Option<u64>) -> (Outcome, Vec<String>) {
        let mut batch = BatchTally::default();
        join(files, shards, &mut batch);
        (batch.outcome(), batch.problems.into_keys().chain(batch.notes).collect())
    }

    #[test]
    fn a_batch_passes_only_with_all_shards() {
        let all = [part(1, 3, &["a"]), part(2, 3, &["a"]), part(3, 3, &["a"])];
        for shards in [None, Some(3)] {
            assert_eq!(joined(&all, shards), (Outcome::AsExpected, vec![]));
            assert_eq!(joined(&all[..2], shards), (Outcome::Unknown, vec!["shard 3/3 is missing".to_owned()]));
        }
        assert_eq!(joined(&all, Some(4)).0, Outcome::Unknown);
        assert_eq!(joined(&[], None).0, Outcome::NothingRan);
    }

    #[test]
    fn inconsistent_results_are_reported() {
        let twice = [part(1, 2, &["a"]), part(2, 2, &["a"]), part(2, 2, &["a"])];
        assert_eq!(joined(&twice, None), (Outcome::Unknown, vec!["shard 2/2 appears twice".to_owned()]));
        let other = [part(1, 2, &["a", "b"]), part(2, 2, &["a"])];
        assert_eq!(joined(&other, None), (Outcome::Unknown, vec!["shard 2/2 did not run b".to_owned()]));
        let mut seeds = [part(1, 2, &["a"]), part(2, 2, &["a"])];
        seeds[1].1.seeds = Some("9 seeds from 9".to_owned());
        assert_eq!(joined(&seeds, None), (Outcome::Unknown, vec!["the seeds of a differ".to_owned()]));
        let mut commits = [part(1, 2, &["a"]), part(2, 2, &["a"])];
        commits[1].1.commit = "other".to_owned();
        let (outcome, message) = joined(&commits, None);
        assert_eq!(outcome, Outcome::AsExpected);
        assert!(message[0].contains("different commits"), "{message:?}");
    }

    #[test]
    fn shards_must_run_the_same_campaign_and_subject() {
        const CAMPAIGN: &str = "campaign: a\nsubject: s.yaml\nworkload: {register: {keys: 1, clients: 1, rate: 5}}\n\
                                phases: {warmup: 1s}\nexpect: {linearizable: holds}\n";
        const SUBJECT: &str = "subject: s\nstart: [server, fast, s3cret]\nclient: {name: redis, password: s3cret}\n";
        let shard = |number, old, new| {
            let directory = tempfile::tempdir().unwrap();
            let file = directory.path().join("a.yaml");
            let text = CAMPAIGN.replace(old, new);
            std::fs::write(&file, &text).unwrap();
            std::fs::write(directory.path().join("s.yaml"), SUBJECT.replace(old, new)).unwrap();
            let campaign = hearsay_plan::campaign::load(file.to_str().unwrap()).unwrap();

            let mut shard = part(number, 2, &["a"]);
            shard.1.campaigns.insert("a".to_owned(), text);
            shard.1.fingerprints.insert("a".to_owned(), Fingerprint::of(&campaign, &file));
            shard
        };

        for (old, new, expected) in [
            ("\n", " # A comment.\n", Outcome::AsExpected),
            ("s3cret", "other-s3cret", Outcome::AsExpected),
            ("rate: 5", "rate: 6", Outcome::Unknown),
            ("fast", "safe", Outcome::Unknown),
        ] {
            assert_eq!(joined(&[shard(1, "", ""), shard(2, old, new)], None).0, expected, "{new}");
        }
    }

    #[test]
    fn unsharded_results_are_merged_too() {
        assert_eq!(joined(&[part(1, 1, &["a"]), part(1, 1, &["b"])], None), (Outcome::AsExpected, vec![]));
        assert_eq!(joined(&[part(1, 1, &["a"]), part(1, 1, &["a"])], None).0, Outcome::Unknown);
        let mixed = [part(1, 1, &["b"]), part(1, 2, &["a"]), part(2, 2, &["a"])];
        assert_eq!(joined(&mixed, None), (Outcome::AsExpected, vec![]));
    }
}
