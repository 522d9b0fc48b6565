//! Checks an imported history against the models that the user named, or else against its default models.

use hearsay_history::recording::pairing::PairingError;

use super::applicable::closest_model;
use super::check::judge;
use super::lattice::{Lattice, strongest_by};
use super::promised::{DefaultModels, TestSettings};
use super::register_models::find_register_model;
use super::registry::UnknownChecker;
use crate::checker::case::Case;
use crate::checker::vocabulary::Misfit;
use crate::datatypes::locks::fenced_lock::doubt_fencing_tokens;
use crate::transactions::level::Level;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The search steps per key for a model that the workload does not promise.
const ADDITIONAL_STEPS_MAX: u64 = 2_000_000;

/// The verdicts on a history.
#[derive(Debug, Default)]
pub struct Findings {
    /// The verdicts that decide the outcome.
    pub verdicts: Vec<Verdict>,
    /// The relations between the verdicts, if their models are ordered by strength.
    pub lattice: Option<Lattice>,
    /// The verdicts that do not affect the outcome.
    pub information: Vec<Verdict>,
    /// The reason for the choice of models.
    pub note: Option<String>,
}

/// The reason why a history cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// A named model does not exist.
    #[error(transparent)]
    Unknown(#[from] UnknownChecker),
    /// The records do not form operations.
    #[error(transparent)]
    Pairing(#[from] PairingError),
    /// No model understands all operations. The misfit is that of the closest model.
    #[error(
        "no model fits this history{}\nhelp: `hearsay inspect` shows how the operations were read\nhelp: `--assume \
         functions.NAME=put` states the meaning of a function, `--map outcome=FIELD` names a field of statuses, \
         --ignore skips a function, --model names a model, and --model-program runs your own",
        .0.as_ref().map_or_else(String::new, |misfit| format!("\n{misfit}"))
    )]
    NoModel(Option<Misfit>),
}

impl TestSettings {
    /// Checks the `named` models, or the default models if there are none. `options` is called before each model, so that
    /// each can have its own deadline.
    ///
    /// # Errors
    /// Returns an error if a name is unknown, or if no model fits.
    pub fn check(
        &self,
        case: &Case,
        named: &[String],
        options: &dyn Fn() -> CheckOptions,
    ) -> Result<Findings, CheckError> {
        let check_each = |names: &[String]| {
            let verdicts = names.iter().map(|name| judge(case, &[name], &options()));
            verdicts.collect::<Result<Vec<_>, _>>().map(|verdicts| verdicts.concat())
        };
        if !named.is_empty() {
            return Ok(Findings { verdicts: check_each(named)?, ..Findings::default() });
        }

        let DefaultModels { required, additional, note } = self.default_models(case, &options());
        if required.is_empty() {
            let Some(recording) = &case.recording else { return Err(CheckError::NoModel(None)) };
            recording.operations()?;
            return Err(CheckError::NoModel(closest_model(recording)));
        }
        if forms_lattice(&required) {
            let lattice = strongest_by(case, options);
            return Ok(Findings { verdicts: lattice.verdicts(), lattice: Some(lattice), note, ..Findings::default() });
        }

        let mut verdicts = check_each(&required)?;
        let mut brief = options();
        brief.budget.steps_max = brief.budget.steps_max.min(ADDITIONAL_STEPS_MAX);
        let additional = judge(case, &additional, &brief)?;
        let (deciding, information): (Vec<_>, Vec<_>) =
            additional.into_iter().partition(|verdict| DefaultModels::decides(verdict, &verdicts));
        verdicts.extend(deciding);
        verdicts.extend(doubt_fencing_tokens(case));
        Ok(Findings { verdicts, lattice: None, information, note })
    }
}

/// Whether the models are all isolation levels, or several default models of registers.
fn forms_lattice(models: &[String]) -> bool {
    let is_register_model = |model: &String| find_register_model(model).is_some_and(|known| known.is_default);
    let has_all_levels = Level::ALL.iter().all(|level| models.iter().any(|model| model == level.name()));
    (has_all_levels && models.len() == Level::ALL.len()) || (models.len() > 1 && models.iter().all(is_register_model))
}

/// Violations that may be artifacts of a file that a crash cut off.
#[derive(Debug)]
pub struct Doubt {
    /// The sentence that describes the doubtful records.
    pub reason: String,
    /// The models that are violated if the doubtful records are taken as they are.
    pub violated: Vec<String>,
}

impl Doubt {
    /// The way to remove the doubt.
    pub const HELP: &str = "Add a line end if the last line is complete, or else repair or delete it.";

    /// Makes the verdicts on the history without the doubtful records `unknown` where these records decide them. Returns
    /// whether a verdict has changed.
    pub fn apply(&self, verdicts: &mut [Verdict]) -> bool {
        let is_decided = |it: &&mut Verdict| it.judgement != Judgement::Violated && self.violated.contains(&it.checker);
        let mut has_changed = false;
        for verdict in verdicts.iter_mut().filter(is_decided) {
            let reason = format!("{} The verdict depends on it. {}", self.reason, Doubt::HELP);
            let assumptions = std::mem::take(&mut verdict.assumptions);
            *verdict = Verdict { assumptions, ..Verdict::new(&verdict.checker).unknown(Reason::Ambiguous, reason) };
            has_changed = true;
        }
        has_changed
    }
}
