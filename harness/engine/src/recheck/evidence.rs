//! Corrects the verdicts on a history that a run recorded.
//!
//! Only the run's plan and records show which processes are one client, and how the system ordered
//! its writes. A model that holds on the history alone can therefore be violated in the run. If the
//! system keeps concurrent values, the reverse is possible too.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::io::BufRead;
use std::path::PathBuf;

use hearsay_checkers::import::Format;
use hearsay_checkers::stream::{Request, Routed};
use hearsay_checkers::{
    Case, Judgement, Lattice, Reason, ReportedVersions, SIBLINGS_MARKER, Semantics, Verdict, judge,
    judge_with_semantics, read_jsonl,
};

use super::run::{RunCheck, RunError};
use crate::judgment::rules::evidence::needs_run_evidence;
use crate::record::semantics::sessions::likely_sessions;
use crate::store::{RunDirectory, plain_or_compressed};

/// The models that order all operations by real time. That order suits every session.
const REAL_TIME_MODELS: [&str; 2] = ["linearizable", "strict-serializable"];

/// The files from which a history was read.
pub trait HistoryFiles {
    /// Returns the format, or `None` for the format that Hearsay writes.
    fn format(&self) -> Option<Format>;

    /// Returns the text of each file.
    fn texts(&self) -> Vec<Box<dyn BufRead + '_>>;

    /// Reads the history again. Returns `None` after an error.
    fn load(&self, request: &Request<'_>) -> Option<Routed>;
}

/// The circumstances of a check, which decide whether it can use the evidence of a run.
#[derive(Clone, Copy)]
pub struct RunEvidence<'a> {
    /// The options with which a run is checked. Its models are not used.
    pub check: RunCheck<'a>,
    /// The paths that the user named.
    pub paths: &'a [PathBuf],
    /// The files, or `None` for a run directory.
    pub files: Option<&'a dyn HistoryFiles>,
    /// Whether the user stated the outcomes of some operations.
    pub has_known_outcomes: bool,
    /// Whether options change how the history is read.
    pub has_import_options: bool,
    /// Whether the user limited the memory.
    pub has_memory_limit: bool,
}

/// The signs of a run in the text of a history.
#[derive(Default)]
struct Traces {
    /// Only runs report versions.
    has_versions: bool,
    has_siblings: bool,
    has_indeterminate: bool,
}

impl Traces {
    fn find(files: &dyn HistoryFiles) -> Traces {
        let format = files.format();
        let mut traces = Traces::default();
        let version_field = format!("\"{}\"", ReportedVersions::FIELD);
        if !matches!(format, None | Some(Format::Json)) {
            return traces;
        }
        for line in files.texts().into_iter().flat_map(|text| text.lines().map_while(Result::ok)) {
            traces.has_versions |= line.contains(&version_field);
            traces.has_siblings |= line.contains(SIBLINGS_MARKER);
            // In other formats, a process is a session by definition.
            traces.has_indeterminate |= format.is_none() && line.contains("\"info\"");
        }
        traces
    }
}

/// The reason why a check cannot use the evidence of a run, and the way to provide it.
#[derive(Debug, thiserror::Error)]
enum Unusable {
    #[error("the run has no plan.yaml. Restore that file")]
    NoPlan,
    #[error("the file is not in the directory of its run. Check that directory instead")]
    Detached,
    #[error("options change how the history is read. Remove those options")]
    Reinterpreted,
    #[error("they could exceed --memory. Remove that option")]
    MemoryLimit,
    #[error("the run cannot be loaded: {0}")]
    Unreadable(#[from] RunError),
}

impl RunEvidence<'_> {
    /// Revises the verdicts that depend on the evidence of a run, and updates their lattice.
    pub fn apply(&self, verdicts: &mut Vec<Verdict>, lattice: Option<&mut Lattice>) {
        let files = self.files;
        let doubtful = doubtful_verdicts(verdicts);
        if doubtful.is_empty() {
            return;
        }

        let traces = LazyCell::new(|| files.map(Traces::find).unwrap_or_default());
        let revised = match (self.enclosing_run(), files) {
            (Some(run), _) => self.verdicts_of_run(&run, &doubtful),
            (None, Some(files)) => self.verdicts_of_copy(files, &traces, &doubtful),
            (None, None) => return,
        };
        let revised = revised.unwrap_or_else(|reason| {
            let is_checked = verdicts.iter().any(|verdict| REAL_TIME_MODELS.contains(&verdict.checker.as_str()));
            let affected =
                doubtful.iter().filter(|verdict| verdict.judgement == Judgement::Holds || traces.has_siblings);
            let withdrawn = Vec::from_iter(affected.map(|verdict| withdraw(verdict, &reason)));
            let is_linearizable = || files.is_some_and(|files| self.is_linearizable(files));
            if withdrawn.is_empty() || is_checked || traces.has_siblings || !is_linearizable() {
                withdrawn
            } else {
                Vec::new()
            }
        });
        let (mut revised, mut confirmed): (Vec<_>, Vec<_>) = revised
            .into_iter()
            .partition(|new| doubtful.iter().any(|old| old.checker == new.checker && old.judgement != new.judgement));

        match lattice {
            Some(_) if revised.is_empty() => {}
            Some(lattice) => {
                // A result that was only inferred may lose its basis.
                confirmed.retain(|new| {
                    lattice.standings.iter().any(|old| old.model == new.checker && old.verdict.is_none())
                });
                revised.append(&mut confirmed);
                lattice.revise(&revised);
                *verdicts = lattice.verdicts();
            }
            None => {
                for revision in revised {
                    let same_model = verdicts.iter_mut().filter(|verdict| verdict.checker == revision.checker);
                    for verdict in same_model {
                        verdict.clone_from(&revision);
                    }
                }
            }
        }
    }

    /// Returns the run if the only input is its directory or its history file.
    fn enclosing_run(&self) -> Option<RunDirectory> {
        let [path] = self.paths else { return None };
        let path = plain_or_compressed(path).canonicalize().ok()?;
        let run = RunDirectory::open(if path.is_dir() { &path } else { path.parent()? });

        let is_input = path.is_dir() || plain_or_compressed(&run.history()) == path;
        (is_input && (run.plan().exists() || run.verdict().exists())).then_some(run)
    }

    fn is_linearizable(&self, files: &dyn HistoryFiles) -> bool {
        let models = [REAL_TIME_MODELS[0].to_owned()];
        let request = Request { models: &models, accepts_unknown: true, ..Request::default() };
        let Some(routed) = files.load(&request) else {
            return false;
        };

        let verdicts = match routed.checked {
            Some(checked) => checked.verdicts,
            None => judge(&routed.case, &models, &self.check.options()).unwrap_or_default(),
        };
        verdicts.first().is_some_and(|verdict| verdict.judgement == Judgement::Holds)
    }

    fn verdicts_of_run(&self, run: &RunDirectory, doubtful: &[Verdict]) -> Result<Vec<Verdict>, Unusable> {
        if !run.plan().exists() {
            return Err(Unusable::NoPlan);
        }
        if self.has_import_options || self.has_known_outcomes {
            return Err(Unusable::Reinterpreted);
        }
        if self.has_memory_limit {
            return Err(Unusable::MemoryLimit);
        }

        let models = Vec::from_iter(doubtful.iter().map(|verdict| verdict.checker.clone()));
        let checked = RunCheck { models: &models, lists_keys: false, ..self.check }.check(run.path())?;
        let verdicts = checked.report.results().verdicts.into_iter().map(|judged| judged.verdict);
        // The run also requires evidence for a pass, such as final reads, which a history need not have.
        let is_decided =
            |verdict: &Verdict| verdict.judgement != Judgement::Unknown || verdict.reason() == Some(Reason::Ambiguous);
        Ok(verdicts.filter(is_decided).collect())
    }

    /// Revises the verdicts on a history outside a run, if it may be the copy of a run's history. A pass
    /// stands only if it also holds for the sessions that a run with these process numbers would have.
    fn verdicts_of_copy(
        &self,
        files: &dyn HistoryFiles,
        traces: &Traces,
        doubtful: &[Verdict],
    ) -> Result<Vec<Verdict>, Unusable> {
        if traces.has_versions
            || (traces.has_siblings && (files.format().is_some() || self.has_known_outcomes || self.paths.len() > 1))
        {
            return Err(Unusable::Detached);
        }
        let has_pass = doubtful.iter().any(|verdict| verdict.judgement == Judgement::Holds);
        if !(traces.has_siblings || (traces.has_indeterminate && has_pass)) {
            return Ok(Vec::new());
        }

        let request = Request { needs_case: true, ..Request::default() };
        let mut case = files.load(&request).ok_or(Unusable::Detached)?.case;
        if traces.has_siblings {
            // Only the operations of a run have siblings.
            let history = files.texts().into_iter().next().and_then(|text| read_jsonl(text).ok());
            case = Case { history: history.ok_or(Unusable::Detached)?, ..Case::default() };
        }
        let check = |verdict: &Verdict, sessions| {
            let mut options = self.check.options();
            options.siblings |= traces.has_siblings;
            options.real_time_writes &= !traces.has_siblings;
            let semantics = Semantics { sessions, real_time_writes: options.real_time_writes, ..Semantics::default() };
            judge_with_semantics(&case, &verdict.checker, &options, &semantics).unwrap_or_else(|_| verdict.clone())
        };

        let sessions = likely_sessions(&case);
        let revise = |verdict: &Verdict| {
            let verdict = if traces.has_siblings { check(verdict, BTreeMap::new()) } else { verdict.clone() };
            let is_doubtful = verdict.judgement == Judgement::Holds
                && !sessions.is_empty()
                && check(&verdict, sessions.clone()).judgement != Judgement::Holds;
            if is_doubtful { withdraw(&verdict, &Unusable::Detached) } else { verdict }
        };
        Ok(doubtful.iter().map(revise).collect())
    }
}

/// Returns the definite verdicts that the evidence of a run could change.
fn doubtful_verdicts(verdicts: &[Verdict]) -> Vec<Verdict> {
    let mut passes = verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Holds);
    if passes.any(|verdict| REAL_TIME_MODELS.contains(&verdict.checker.as_str())) {
        return Vec::new();
    }
    let definite = verdicts.iter().filter(|verdict| verdict.judgement != Judgement::Unknown);
    definite.filter(|verdict| needs_run_evidence(&verdict.checker)).cloned().collect()
}

fn withdraw(verdict: &Verdict, reason: &Unusable) -> Verdict {
    let sentence = format!(
        "The history alone does not decide this model, which depends on the run's plan and records. The check \
         cannot use them, because {reason}."
    );
    Verdict::new(&verdict.checker).unknown(Reason::NotObserved, sentence)
}
