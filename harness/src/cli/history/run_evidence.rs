//! Corrects the passes of a history that a run recorded.
//!
//! Only the run's plan and records show which processes are one client, and how the system ordered
//! its writes. A model that holds on the history alone can therefore be violated in the run.

use std::io::BufRead;

use hearsay_checkers::stream::Request;
use hearsay_checkers::{Judgement, Lattice, Reason, ReportedVersions, Semantics, Verdict, judge, judge_with_semantics};
use hearsay_engine::internal::{likely_sessions, needs_run_evidence};
use hearsay_engine::store::{RunDirectory, plain_or_compressed};

use super::check::{CheckArgs, RunError, check_run};
use super::input::Input;

/// The models that order all operations by real time. That order suits every session.
const REAL_TIME_MODELS: [&str; 2] = ["linearizable", "strict-serializable"];

/// The files from which a history was read.
#[derive(Clone, Copy)]
pub(super) struct Files<'a> {
    pub(super) input: &'a Input,
    /// Whether they have the format that Hearsay writes.
    pub(super) is_native: bool,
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

/// Revises the passes that depend on the evidence of a run, and updates the lattice of the verdicts.
/// `files` is `None` for a run directory.
pub(super) fn apply(
    args: &CheckArgs,
    files: Option<Files<'_>>,
    verdicts: &mut Vec<Verdict>,
    lattice: Option<&mut Lattice>,
) {
    let doubtful = doubtful_passes(verdicts);
    if doubtful.is_empty() {
        return;
    }

    let revised = match (enclosing_run(args), files) {
        (Some(run), _) => violations_in_run(args, &run, &doubtful),
        (None, Some(Files { input, is_native: true })) => doubts_about_copy(args, input, &doubtful),
        (None, _) => return,
    };
    let revised = revised.unwrap_or_else(|reason| {
        let is_checked = verdicts.iter().any(|verdict| REAL_TIME_MODELS.contains(&verdict.checker.as_str()));
        if !is_checked && files.is_some_and(|files| is_linearizable(args, files.input)) {
            return Vec::new();
        }
        doubtful.iter().map(|pass| withdraw(pass, &reason)).collect()
    });

    match lattice {
        Some(_) if revised.is_empty() => {}
        Some(lattice) => {
            lattice.revise_passes(revised);
            *verdicts = lattice.verdicts();
        }
        None => {
            for revision in revised {
                let same_model = verdicts.iter_mut().filter(|verdict| verdict.checker == revision.checker);
                same_model.for_each(|verdict| verdict.clone_from(&revision));
            }
        }
    }
}

/// Returns the run if the only input is its directory or its history file.
fn enclosing_run(args: &CheckArgs) -> Option<RunDirectory> {
    let [path] = &args.paths[..] else { return None };
    let path = plain_or_compressed(path).canonicalize().ok()?;
    let run = RunDirectory::open(if path.is_dir() { &path } else { path.parent()? });

    let is_input = path.is_dir() || plain_or_compressed(&run.history()) == path;
    (is_input && (run.plan().exists() || run.verdict().exists())).then_some(run)
}

/// Returns the passes of the models for which the run may show a violation that the history does not.
fn doubtful_passes(verdicts: &[Verdict]) -> Vec<Verdict> {
    let passes = verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Holds);
    if passes.clone().any(|verdict| REAL_TIME_MODELS.contains(&verdict.checker.as_str())) {
        return Vec::new();
    }
    passes.filter(|verdict| needs_run_evidence(&verdict.checker)).cloned().collect()
}

fn withdraw(pass: &Verdict, reason: &Unusable) -> Verdict {
    let sentence = format!(
        "The history alone shows no violation, but this model depends on the run's plan and records. The check \
         cannot use them, because {reason}."
    );
    Verdict { explanation: Vec::new(), ..pass.clone() }.unknown(Reason::NotObserved, sentence)
}

fn is_linearizable(args: &CheckArgs, input: &Input) -> bool {
    let models = [REAL_TIME_MODELS[0].to_owned()];
    let mut request = Request::default();
    request.models = &models;
    request.accepts_unknown = true;
    let Ok(routed) = input.check_or_load(&request, args.known.as_deref(), &|| args.models.options()) else {
        return false;
    };

    let verdicts = match routed.checked {
        Some(checked) => checked.verdicts,
        None => judge(&routed.case, &models, &args.models.options()).unwrap_or_default(),
    };
    verdicts.first().is_some_and(|verdict| verdict.judgement == Judgement::Holds)
}

fn violations_in_run(args: &CheckArgs, run: &RunDirectory, passes: &[Verdict]) -> Result<Vec<Verdict>, Unusable> {
    if !run.plan().exists() {
        return Err(Unusable::NoPlan);
    }
    if args.history.has_flags() || args.known.is_some() {
        return Err(Unusable::Reinterpreted);
    }
    if args.models.memory.is_some() {
        return Err(Unusable::MemoryLimit);
    }

    let mut args = CheckArgs { model: passes.iter().map(|pass| pass.checker.clone()).collect(), ..args.clone() };
    args.models.svg = None;
    let verdicts = check_run(run.path(), &args)?.results.verdicts.into_iter().map(|judged| judged.verdict);
    Ok(verdicts.filter(|verdict| verdict.judgement == Judgement::Violated).collect())
}

/// Withdraws the passes of a native history outside a run, if it may be the copy of a run's history.
/// Only runs report versions. Without versions, a pass stands if it also holds for the sessions that a
/// run with these process numbers would have.
fn doubts_about_copy(args: &CheckArgs, input: &Input, passes: &[Verdict]) -> Result<Vec<Verdict>, Unusable> {
    let (version_field, mut has_indeterminate) = (format!("\"{}\"", ReportedVersions::FIELD), false);
    for line in input.texts().flat_map(|text| text.lines().map_while(Result::ok)) {
        if line.contains(&version_field) {
            return Err(Unusable::Detached);
        }
        has_indeterminate |= line.contains("\"info\"");
    }
    if !has_indeterminate {
        return Ok(Vec::new());
    }

    let mut request = Request::default();
    request.needs_case = true;
    let loaded = input.check_or_load(&request, args.known.as_deref(), &|| args.models.options());
    let case = loaded.map_err(|_| Unusable::Detached)?.case;
    let mut semantics = Semantics::default();
    semantics.sessions = likely_sessions(&case);
    semantics.real_time_writes = args.models.options().real_time_writes;

    let depends_on_sessions = |pass: &&Verdict| {
        !semantics.sessions.is_empty()
            && judge_with_semantics(&case, &pass.checker, &args.models.options(), &semantics)
                .is_ok_and(|verdict| verdict.judgement == Judgement::Violated)
    };
    Ok(passes.iter().filter(depends_on_sessions).map(|pass| withdraw(pass, &Unusable::Detached)).collect())
}
