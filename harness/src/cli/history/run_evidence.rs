//! Corrects the passes of a history that belongs to a stored run.
//!
//! Only the run's plan and records show which processes are one client, and how the system ordered
//! its writes. A model that holds on the history alone can therefore be violated in the run.

use hearsay_checkers::{Judgement, Lattice, Verdict};
use hearsay_engine::internal::needs_run_evidence;
use hearsay_engine::store::{RunDirectory, plain_or_compressed};

use super::check::{CheckArgs, check_run};

/// The models that order all operations by real time. That order suits every session.
const REAL_TIME_MODELS: [&str; 2] = ["linearizable", "strict-serializable"];

/// Replaces each verdict for which the run shows a violation, and updates the lattice of the verdicts.
/// Returns a note if the evidence of the run could not be used.
pub(super) fn apply(args: &CheckArgs, verdicts: &mut Vec<Verdict>, lattice: Option<&mut Lattice>) -> Option<String> {
    let run = enclosing_run(args)?;
    let models = doubtful_models(verdicts);
    if models.is_empty() {
        return None;
    }

    let violations = match violations_in_run(args, &run, models) {
        Ok(violations) if violations.is_empty() => return None,
        Ok(violations) => violations,
        Err(reason) => {
            return Some(format!(
                "This check can miss a violation of a session guarantee. It does not use the run's plan and \
                 records, because {reason}."
            ));
        }
    };

    if let Some(lattice) = lattice {
        lattice.add_violations(violations);
        *verdicts = lattice.verdicts();
    } else {
        for violation in violations {
            let same_model = verdicts.iter_mut().filter(|verdict| verdict.checker == violation.checker);
            same_model.for_each(|verdict| verdict.clone_from(&violation));
        }
    }
    None
}

/// Returns the run if the only input is its directory or its history file.
fn enclosing_run(args: &CheckArgs) -> Option<RunDirectory> {
    let [path] = &args.paths[..] else { return None };
    let path = plain_or_compressed(path).canonicalize().ok()?;
    let run = RunDirectory::open(if path.is_dir() { &path } else { path.parent()? });

    let is_input = path.is_dir() || plain_or_compressed(&run.history()) == path;
    (is_input && (run.plan().exists() || run.verdict().exists())).then_some(run)
}

/// Returns the models for which the run may show a violation that the history does not.
fn doubtful_models(verdicts: &[Verdict]) -> Vec<String> {
    let holding = verdicts.iter().filter(|verdict| verdict.judgement == Judgement::Holds);
    if holding.clone().any(|verdict| REAL_TIME_MODELS.contains(&verdict.checker.as_str())) {
        return Vec::new();
    }
    holding.map(|verdict| verdict.checker.clone()).filter(|model| needs_run_evidence(model)).collect()
}

/// Why a check cannot use the evidence of a run.
#[derive(Debug, thiserror::Error)]
enum Unusable {
    #[error("the run has no plan.yaml")]
    NoPlan,
    #[error("options change how the history is read")]
    Reinterpreted,
    #[error("they could exceed --memory")]
    MemoryLimit,
    #[error("the run cannot be loaded: {0}")]
    Unreadable(String),
}

fn violations_in_run(args: &CheckArgs, run: &RunDirectory, models: Vec<String>) -> Result<Vec<Verdict>, Unusable> {
    if !run.plan().exists() {
        return Err(Unusable::NoPlan);
    }
    if args.history.has_flags() || args.known.is_some() {
        return Err(Unusable::Reinterpreted);
    }
    if args.models.memory.is_some() {
        return Err(Unusable::MemoryLimit);
    }

    let mut args = CheckArgs { model: models, ..args.clone() };
    args.models.svg = None;
    let checked = check_run(run.path(), &args).map_err(Unusable::Unreadable)?;
    let verdicts = checked.results.verdicts.into_iter().map(|judged| judged.verdict);
    Ok(verdicts.filter(|verdict| verdict.judgement == Judgement::Violated).collect())
}
