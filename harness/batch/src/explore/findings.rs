//! Groups failures by their causes, and decides which of them need a diagnosis.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;

use super::diagnosis::Diagnosis;
use super::episode::{Episode, Route};
use super::failure::{Failure, Symptom};
use super::sites::Sites;

/// The maximum number of diagnoses of one symptom. One bug can fail most runs.
const DIAGNOSES_MAX: usize = 3;

/// The failures that have one cause.
#[derive(Clone, Debug)]
pub(super) struct Finding {
    pub(super) diagnosis: Diagnosis,
    /// The seed of each run with such a failure.
    pub(super) seeds: Vec<u64>,
}

impl Finding {
    fn new(diagnosis: Diagnosis) -> Finding {
        Finding { seeds: vec![diagnosis.failure.run.seed], diagnosis }
    }

    /// Returns a name of the cause that is the same in every search.
    pub(super) fn key(&self) -> String {
        match (&self.diagnosis.failure.symptom, &self.diagnosis.cause) {
            (Symptom::Exit(words), _) if !words.is_empty() => words.clone(),
            (_, Some(cause)) => location(cause),
            (_, None) => "no single fault".to_owned(),
        }
    }

    /// Returns whether a run had no verdict by chance, which leaves its sites untried but is no finding.
    pub(super) fn is_accident(&self) -> bool {
        let Diagnosis { failure, replays, .. } = &self.diagnosis;
        failure.symptom == Symptom::Undecided && replays.times > 0 && replays.found == 0
    }

    fn explains(&self, failure: &Failure) -> bool {
        match (&failure.symptom, &self.diagnosis.cause) {
            (_, None) => self.diagnosis.episodes.is_empty() && !self.is_accident(),
            (Symptom::Exit(words), _) if !words.is_empty() => true,
            (_, Some(cause)) => {
                cause.aim.is_none() || failure.suspects.iter().any(|suspect| location(suspect) == location(cause))
            }
        }
    }

    fn add(&mut self, failure: &Failure) {
        self.seeds.push(failure.run.seed);
        self.diagnosis.include(failure);
    }
}

/// Names the part of a system at which an episode aims. The steps of one update share a location.
fn location(episode: &Episode) -> String {
    let Some(aim) = &episode.aim else { return "a fault at any moment".to_owned() };
    let Some(file) = aim.event.file_operation() else { return format!("a fault {}", aim.event) };

    // The files of one update usually differ only in their extensions.
    let stem = Path::new(file.path.trim_end_matches(".tmp")).with_extension("");
    let situation = match episode.route {
        Route::Steady => "",
        Route::During(_) => " during maintenance",
        Route::Change(_) => " during a change of the members",
        _ => " during recovery",
    };
    format!("a fault at `{}`{situation}", stem.display())
}

/// The failures with one symptom.
#[derive(Default)]
struct Group {
    findings: Vec<Finding>,
    /// The failures without a finding. The first stays here during its diagnosis.
    pending: VecDeque<Failure>,
    is_diagnosing: bool,
    diagnoses: usize,
}

#[derive(Default)]
pub(super) struct Findings {
    groups: BTreeMap<Symptom, Group>,
}

impl Findings {
    /// Adds a failure, and returns whether its symptom is new.
    pub(super) fn add(&mut self, failure: Failure, sites: &mut Sites) -> bool {
        let group = self.groups.entry(failure.symptom.clone()).or_default();
        let is_new = group.findings.is_empty() && group.pending.is_empty();

        match group.findings.iter_mut().find(|finding| finding.explains(&failure)) {
            Some(finding) => {
                finding.add(&failure);
                let at_cause = failure.suspects.iter().find(|suspect| location(suspect) == finding.key());
                if let Some(suspect) = at_cause.or(failure.suspects.first()) {
                    sites.record_failure(suspect);
                }
            }
            None => group.pending.push_back(failure),
        }
        is_new
    }

    /// Returns a failure to diagnose. After the time limit, only a symptom without any finding gets a diagnosis.
    pub(super) fn begin_diagnosis(&mut self, is_overtime: bool) -> Option<Failure> {
        let limit = if is_overtime { 1 } else { DIAGNOSES_MAX };
        let is_due = |group: &&mut Group| !group.is_diagnosing && !group.pending.is_empty() && group.diagnoses < limit;
        let group = self.groups.values_mut().filter(is_due).min_by_key(|group| group.diagnoses)?;

        group.is_diagnosing = true;
        group.diagnoses += 1;
        group.pending.front().cloned()
    }

    pub(super) fn diagnoses_in_progress(&self) -> usize {
        self.groups.values().filter(|group| group.is_diagnosing).count()
    }

    pub(super) fn end_diagnosis(&mut self, diagnosis: Diagnosis, sites: &mut Sites) {
        let group = self.groups.get_mut(&diagnosis.failure.symptom).expect("the diagnosis has begun");
        group.is_diagnosing = false;
        let others = std::mem::take(&mut group.pending).into_iter().skip(1);

        self.add_diagnosed(diagnosis, sites);
        for failure in others {
            self.add(failure, sites);
        }
    }

    pub(super) fn add_diagnosed(&mut self, diagnosis: Diagnosis, sites: &mut Sites) {
        let group = self.groups.entry(diagnosis.failure.symptom.clone()).or_default();
        if let Some(culprit) = &diagnosis.culprit {
            sites.record_failure(culprit);
        }

        // A failure that could not be reproduced joins any other finding with its symptom.
        let mut new = Finding::new(diagnosis);
        let is_vague = |finding: &Finding| finding.diagnosis.replays.found == 0;
        match group.findings.iter_mut().find(|old| old.key() == new.key() || is_vague(old) || is_vague(&new)) {
            Some(old) => {
                if is_vague(old) && new.diagnosis.replays.found > 0 {
                    std::mem::swap(&mut old.diagnosis, &mut new.diagnosis);
                }
                old.add(&new.diagnosis.failure);
            }
            None => group.findings.push(new),
        }
    }

    /// Returns all findings. A failure without a diagnosis counts toward a finding with its symptom.
    pub(super) fn all(&self) -> Vec<Finding> {
        let mut all = Vec::new();
        for group in self.groups.values() {
            let mut findings = group.findings.clone();
            for failure in &group.pending {
                match findings.first_mut() {
                    Some(finding) => finding.add(failure),
                    None => findings.push(Finding::new(Diagnosis::unconfirmed(failure.clone()))),
                }
            }
            all.append(&mut findings);
        }
        all
    }
}
