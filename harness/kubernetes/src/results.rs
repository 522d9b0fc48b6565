//! Collects the results of the shards and merges them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use hearsay_batch::merge;
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_engine::report::ProblemKind;
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::batch::problem_name;
use hearsay_report::{BatchTally, CampaignTally};
use tempfile::TempDir;

use crate::Error;
use crate::batch::Batch;
use crate::pod::{RESULTS, STORE, Status, is_failure};
use crate::relocation::Relocation;

/// The exit code of a process that SIGKILL has ended.
const KILLED: i32 = 137;
const FAILED_START_HELP: &str = "If they lack a file or a library, send it with --file or add it to the image.";

/// The merged results of a Job, however it ended.
#[derive(Debug)]
pub struct Finished {
    /// The tally of each campaign, and the problems of the shards.
    pub batch: BatchTally,
    /// The results of `--matrix`.
    pub matrix: Matrix,
    /// The error that ended the Job early, or for which a shard refused a campaign.
    pub error: Option<Error>,
}

pub(crate) struct Results<'a> {
    batch: &'a Batch,
    /// A directory in the store, from which runs can be moved without copying.
    pub(crate) scratch: TempDir,
    files: Vec<PathBuf>,
    /// The last status of each pod whose results have not been retrieved.
    pub(crate) unretrieved: BTreeMap<String, Status>,
    /// The pods of `unretrieved` that delivered their failed runs while they were terminating.
    pub(crate) evicted: BTreeSet<String>,
    pub(crate) problems: BTreeMap<String, String>,
    pub(crate) notes: BTreeSet<String>,
    pub(crate) error: Option<Error>,
}

impl<'a> Results<'a> {
    pub(crate) fn new(batch: &'a Batch) -> io::Result<Results<'a>> {
        fs::create_dir_all(&batch.store)?;
        let scratch = TempDir::with_prefix_in(".kubernetes-", &batch.store)?;
        let (files, unretrieved, evicted, problems, notes) = Default::default();
        Ok(Results { batch, scratch, files, unretrieved, evicted, problems, notes, error: None })
    }

    /// Stores the unpacked archive of a shard that has ended, and returns the number of its runs.
    pub(crate) fn add(&mut self, shard: u64, status: &Status, unpacked: &Path) -> Result<u64, Error> {
        let mut relocation = Relocation::new(&status.root, &self.batch.store);
        self.check_exit(shard, status, &relocation.text(&status.errors))?;
        let runs = relocation.move_runs(&unpacked.join(STORE))?;

        let state = self.batch.states.get(&shard);
        for file in state.iter().flat_map(|state| [state.to_path_buf(), state.with_extension("html")]) {
            relocation.move_file(&unpacked.join(STORE).join(file.file_name().unwrap_or_default()), &file)?;
        }

        for entry in fs::read_dir(unpacked.join(RESULTS))? {
            let source = entry?.path();
            let file = self.scratch.path().join(format!("shard-{shard}.json"));
            if source.extension().is_some_and(|extension| extension == "json") {
                relocation.move_file(&source, &file)?;
                self.files.push(file);
            }
        }

        let local = hearsay_engine::commit();
        if status.commit != local {
            let commit = &status.commit;
            self.notes.insert(format!("The image has commit {commit}, so a replay with commit {local} may differ."));
        }
        Ok(runs)
    }

    /// Stores the runs of an evicted pod. The results of its shard will come from its replacement.
    pub(crate) fn add_evicted(&mut self, pod: &str, status: &Status, unpacked: &Path) -> io::Result<()> {
        let mut relocation = Relocation::new(&status.root, &self.batch.store);
        relocation.move_runs(&unpacked.join(STORE))?;
        let status = serde_json::from_str(&relocation.json(&serde_json::to_string(status)?))?;
        self.unretrieved.insert(pod.to_owned(), status);
        self.evicted.insert(pod.to_owned());
        Ok(())
    }

    /// Records a failure that the shard's results may not show. Returns an error if the other shards
    /// would run nothing either.
    fn check_exit(&mut self, shard: u64, status: &Status, errors: &str) -> Result<(), Error> {
        let shard = format!("shard {shard}/{}", self.batch.shards);
        let errors = errors.trim_start_matches("error: ");
        let code = status.exit_code.unwrap_or_default();
        if code == i32::from(EXIT_USAGE) {
            let error = Error::Input(format!(
                "in the pod of {shard}: {errors}\n\
                 help: programs and absolute paths must be in the image; --file sends further files"
            ));
            if status.runs() == 0 {
                return Err(error);
            }
            self.error = Some(error);
        } else if code == KILLED {
            let help = "the pod may have run out of memory; raise --memory, or lower --jobs";
            self.problems.insert(format!("{shard} was killed by SIGKILL"), help.to_owned());
        } else if code != i32::from(status.outcome().exit_code()) {
            self.problems.insert(format!("{shard} exited with code {code}"), errors.replace('\n', "; "));
        }
        Ok(())
    }

    pub(crate) fn finish(mut self, is_interrupted: bool) -> Finished {
        let (mut batch, mut matrix, _) = merge(&self.files, Some(self.batch.shards));
        batch.problems.append(&mut self.problems);

        for chosen in &self.batch.chosen {
            if !batch.campaigns.iter().any(|tally| tally.campaign == chosen.name) {
                let mut tally = CampaignTally { outcome: Outcome::Unknown, ..CampaignTally::new(&chosen.name, "") };
                tally.record_missing_runs("no results", Outcome::Unknown, "no shard delivered its results");
                batch.campaigns.push(tally);
            }
        }

        for tally in &mut batch.campaigns {
            if !self.batch.is_simulated && never_started(tally) {
                self.notes
                    .insert(format!("The nodes of {} did not start in any pod. {FAILED_START_HELP}", tally.campaign));
            }
            self.keep_unretrieved_findings(tally);
            if let Some(error) = &self.error {
                let message = error.to_string().replace('\n', "; ");
                tally.record_missing_runs("the Job failed", Outcome::HarnessFailed, &message);
            } else if is_interrupted {
                tally.record_missing_runs("interrupted", Outcome::Unknown, "the batch was interrupted");
            }

            let finished = tally.finished;
            if let Some(minimum) = self.batch.at_least.filter(|minimum| finished < *minimum) {
                let message = format!("too few runs: {finished} reached a verdict, but --at-least requires {minimum}");
                tally.record_missing_runs("nothing ran", Outcome::NothingRan, &message);
            }
        }

        batch.notes.extend(self.notes);
        matrix.copy_outcomes(&batch);
        Finished { batch, matrix, error: self.error }
    }

    /// Adds the failures that only a lost pod has seen. Real runs are not deterministic, so the
    /// pod's replacement may have passed.
    fn keep_unretrieved_findings(&mut self, tally: &mut CampaignTally) {
        for (pod, status) in &self.unretrieved {
            let Some(lost) = status.tallies.iter().find(|lost| lost.campaign == tally.campaign) else { continue };
            let relocation = Relocation::new(&status.root, &self.batch.store);
            let has_runs = self.evicted.contains(pod);
            let remark = if has_runs { "although it was evicted" } else { "but its runs were not retrieved" };

            for (checks, lost) in [(&mut tally.checkers, &lost.checkers), (&mut tally.problems, &lost.problems)] {
                let findings = lost.iter().flat_map(|(name, check)| check.findings.iter().map(move |it| (name, it)));
                for (name, (kind, finding)) in findings {
                    let is_repeated = checks.get(name).is_some_and(|check| check.findings.contains_key(kind));
                    if is_repeated || !is_failure(finding.outcome) {
                        continue;
                    }

                    let mut finding = finding.clone();
                    if !has_runs {
                        let example = &mut finding.example;
                        let needs_run = example.replay.contains(" --plan ");
                        example.replay = if needs_run { String::new() } else { relocation.text(&example.replay) };
                        example.directory.clear();
                    }

                    let check = checks.entry(name.clone()).or_default();
                    check.outcome = check.outcome.max(finding.outcome);
                    check.runs += finding.runs;
                    tally.outcome = tally.outcome.max(finding.outcome);
                    check.findings.insert(kind.clone(), finding);
                    self.notes.insert(format!("The findings of the pod {pod} count, {remark}."));
                }
            }
        }
    }
}

/// Returns whether the cluster of a campaign failed to start in every run. The pods may lack a file or a
/// library that the user's machine has.
fn never_started(tally: &CampaignTally) -> bool {
    let failed_starts = tally.problems.get(problem_name(ProblemKind::Cluster));
    failed_starts.is_some_and(|check| check.findings.values().any(|finding| finding.runs >= tally.runs()))
}
