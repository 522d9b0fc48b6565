//! `hearsay merge`: the results of many machines as those of one night. What is missing, there twice or damaged is named, and the night
//! is not green then.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use hearsay_report::night::Night;

use super::results::{Results, find, read};
use crate::Shard;

/// Results with the place they are from.
type Found = (PathBuf, Results);

/// Merges the results files at or below `places`, and returns the batch and the number of files.
/// `shards` is the number of shards that must be present; by default the files state it.
pub fn merge(places: &[PathBuf], shards: Option<u64>) -> (Night, usize) {
    let mut night = Night::default();
    let found = collect(places, &mut night.problems);
    join(&found, shards, &mut night);
    (night, found.len())
}

/// Reads every file of results once.
fn collect(places: &[PathBuf], problems: &mut BTreeMap<String, String>) -> Vec<Found> {
    let mut paths = BTreeSet::new();
    for place in places {
        match find(place) {
            Ok(found) if found.is_empty() => {
                let said = "the directory contains no results file: nothing ran, or the upload failed".to_owned();
                problems.insert(format!("{} is empty", place.display()), said);
            }
            // One folder may be below another that is given.
            Ok(found) => paths.extend(found.into_iter().map(|path| path.canonicalize().unwrap_or(path))),
            Err(error) => {
                let said = format!(
                    "cannot read the path: {error}; its runs did not happen, or their results were \
                         not copied here"
                );
                problems.insert(format!("{} is missing", place.display()), said);
            }
        }
    }
    let here = std::env::current_dir().unwrap_or_default();
    let mut all = Vec::new();
    for path in paths {
        let path = path.strip_prefix(&here).map(Path::to_owned).unwrap_or(path);
        match read(&path) {
            Ok(results) => all.push((path, results)),
            Err(error) => {
                problems.insert(format!("{} cannot be used", path.display()), error.to_string());
            }
        }
    }
    all
}

/// Adds all up, and says what does not fit together.
fn join(found: &[Found], shards: Option<u64>, night: &mut Night) {
    // A campaign that is run in two ways, such as simulated and on real processes, is two.
    let mut by_campaign: BTreeMap<(&str, &str), Vec<&Found>> = BTreeMap::new();
    for one in found {
        for tally in &one.1.night.campaigns {
            let key = (tally.campaign.as_str(), tally.command.as_str());
            by_campaign.entry(key).or_default().push(one);
            match night.campaigns.iter_mut().find(|known| (known.campaign.as_str(), known.command.as_str()) == key) {
                Some(known) => known.add(tally.clone()),
                None => night.campaigns.push(tally.clone()),
            }
        }
    }
    let of = shards.or_else(|| found.iter().map(|(_, results)| results.shard.of).max()).unwrap_or(1);
    let is_there = |shard: &Shard| found.iter().any(|(_, results)| results.shard == *shard);
    // Results of whole runs beside those of shards are complete by themselves.
    let is_sharded = shards.is_some() || of > 1;
    let expected: Vec<Shard> = (1..=of).filter(|_| is_sharded).map(|number| Shard { of, number }).collect();
    for shard in expected.iter().filter(|shard| !is_there(shard)) {
        let said = "the shard has no results: it did not run, or its results were not copied here".to_owned();
        night.problems.insert(format!("shard {shard} is missing"), said);
    }
    for ((name, command), parts) in &by_campaign {
        let is_whole = shards.is_none() && parts.iter().all(|(_, results)| results.shard == Shard::WHOLE);
        let has = |shard: &Shard| parts.iter().any(|(_, results)| results.shard == *shard);
        for shard in expected.iter().filter(|shard| !is_whole && is_there(shard) && !has(shard)) {
            night
                .problems
                .insert(format!("shard {shard} did not run {name}"), format!("other shards ran it with: {command}"));
        }
        for (at, (path, results)) in parts.iter().enumerate() {
            let (shard, path) = (results.shard, path.display());
            if !is_whole && shard.of != of {
                let said = format!("the results of {name} should come from {of} shards");
                night.problems.insert(format!("{path} belongs to shard {shard}"), said);
            }
            if let Some((other, _)) = parts[..at].iter().find(|(_, other)| other.shard == shard) {
                let said = format!("{name} is in both {} and {path}, so its runs are counted twice", other.display());
                night.problems.insert(format!("shard {shard} appears twice"), said);
            }
        }
        let seeds = differing(parts, "", |results| results.seeds.clone().unwrap_or_else(|| "random seeds".to_owned()));
        if let Some(said) = seeds.filter(|_| !is_whole) {
            let said = format!(
                "the shards used different seed ranges: {said}; give every shard the same --seed and \
                 --seeds"
            );
            night.problems.insert(format!("the seeds of {name} differ"), said);
        }
        let texts = differing(parts, "hash ", |results| results.campaigns.get(*name).cloned().unwrap_or_default());
        night.notes.extend(texts.map(|said| format!("The campaign {name} differs between results files: {said}.")));
    }
    let all: Vec<&Found> = found.iter().collect();
    let commits = differing(&all, "", |results| results.commit.clone());
    night.notes.extend(commits.map(|said| format!("The results come from different commits: {said}.")));
}

/// Where files do not agree: what the first says, and the first that says something else.
fn differing(parts: &[&Found], what: &str, value: impl Fn(&Results) -> String) -> Option<String> {
    let (path, first) = parts.first().map(|(path, results)| (path, value(results)))?;
    let (other, second) =
        parts.iter().map(|(path, results)| (path, value(results))).find(|(_, second)| *second != first)?;
    Some(format!("{what}{first} in {}, {what}{second} in {}", path.display(), other.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_engine::exit::Outcome;
    use hearsay_report::night::CampaignTally;

    /// Results of a shard that ran these campaigns, all as expected.
    fn part(number: u64, of: u64, campaigns: &[&str]) -> Found {
        let tally = |name: &&str| {
            let mut tally = CampaignTally::new(name, "hearsay run");
            tally.outcome = Outcome::AsExpected;
            tally.by_outcome.insert(Outcome::AsExpected, 5);
            tally
        };
        let night = Night { campaigns: campaigns.iter().map(tally).collect(), ..Night::default() };
        let results = Results::of(Shard { of, number }, night);
        (PathBuf::from(format!("{number}.json")), results)
    }

    fn joined(parts: &[Found], shards: Option<u64>) -> (Outcome, Vec<String>) {
        let mut night = Night::default();
        join(parts, shards, &mut night);
        (night.outcome(), night.problems.into_keys().chain(night.notes).collect())
    }

    #[test]
    fn all_shards_make_a_green_night_and_one_less_does_not() {
        let all = [part(1, 3, &["a"]), part(2, 3, &["a"]), part(3, 3, &["a"])];
        for shards in [None, Some(3)] {
            assert_eq!(joined(&all, shards), (Outcome::AsExpected, vec![]));
            assert_eq!(joined(&all[..2], shards), (Outcome::Unknown, vec!["shard 3/3 is missing".to_owned()]));
        }
        assert_eq!(joined(&all, Some(4)).0, Outcome::Unknown);
        assert_eq!(joined(&[], None).0, Outcome::NothingRan);
    }

    #[test]
    fn what_does_not_fit_together_is_named() {
        let twice = [part(1, 2, &["a"]), part(2, 2, &["a"]), part(2, 2, &["a"])];
        assert_eq!(joined(&twice, None), (Outcome::Unknown, vec!["shard 2/2 appears twice".to_owned()]));
        let other = [part(1, 2, &["a", "b"]), part(2, 2, &["a"])];
        assert_eq!(joined(&other, None), (Outcome::Unknown, vec!["shard 2/2 did not run b".to_owned()]));
        let mut seeds = [part(1, 2, &["a"]), part(2, 2, &["a"])];
        seeds[1].1.seeds = Some("9 seeds from 9".to_owned());
        assert_eq!(joined(&seeds, None), (Outcome::Unknown, vec!["the seeds of a differ".to_owned()]));
        let mut commits = [part(1, 2, &["a"]), part(2, 2, &["a"])];
        commits[1].1.commit = "other".to_owned();
        let (outcome, said) = joined(&commits, None);
        assert_eq!(outcome, Outcome::AsExpected);
        assert!(said[0].contains("different commits"), "{said:?}");
    }

    #[test]
    fn whole_runs_of_different_campaigns_are_joined_too() {
        assert_eq!(joined(&[part(1, 1, &["a"]), part(1, 1, &["b"])], None), (Outcome::AsExpected, vec![]));
        assert_eq!(joined(&[part(1, 1, &["a"]), part(1, 1, &["a"])], None).0, Outcome::Unknown);
        let mixed = [part(1, 1, &["b"]), part(1, 2, &["a"]), part(2, 2, &["a"])];
        assert_eq!(joined(&mixed, None), (Outcome::AsExpected, vec![]));
    }
}
