//! Finds the strongest models that a history satisfies and the weakest that it violates, among the
//! register models or the isolation levels.
//!
//! Every model is checked with the caller's options, so its verdict is the same as when it is
//! checked alone. A model that is weaker than one that holds also holds, and a model that is
//! stronger than a violated one is also violated (Viotti and Vukolic 2016; Bouajjani et al. 2017;
//! [`Level::implies`]). Some options suspend an implication; see `is_conditional`. The session
//! guarantees here require a single version order per key, as last-write-wins provides. PRAM,
//! causal consistency and causal memory do not, so they do not imply the session guarantees.

use super::focused::FocusedCase;
use super::preparation::PreparedCase;
use super::registry::find;
use crate::checker::case::Case;
use crate::transactions::checker::has_transactions;
use crate::transactions::level::Level;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::util::text::listed;

/// In a longer history, a model that implies a violated one gets no counterexample of its own.
const EXPLAINED_OPERATIONS_MAX: usize = 2_000;

/// The register models, strongest first, each with the models that it directly implies.
const MODELS: &[(&str, &[&str])] = &[
    (
        "linearizable",
        &["two-atomic", "regular", "monotonic-quorum-reads", "sequential", "causal-convergence", "causal-memory"],
    ),
    ("two-atomic", &[]),
    ("regular", &["safe"]),
    ("monotonic-quorum-reads", &["monotonic-reads"]),
    ("sequential", &["monotonic-reads", "read-your-writes"]),
    ("causal-convergence", &["causal", "monotonic-writes", "writes-follow-reads", "read-your-writes"]),
    ("causal-memory", &["causal", "pram"]),
    ("safe", &[]),
    ("causal", &[]),
    ("pram", &[]),
    ("monotonic-writes", &["monotonic-reads"]),
    ("writes-follow-reads", &["monotonic-reads"]),
    ("monotonic-reads", &[]),
    ("read-your-writes", &[]),
];

/// The result for one model in a [`Lattice`].
#[derive(Clone, Debug, PartialEq)]
pub struct Standing {
    /// Name of the model's checker.
    pub model: &'static str,
    /// The result, whether checked directly or inferred.
    pub judgement: Judgement,
    /// The model from which the result was inferred, if it was.
    pub follows_from: Option<&'static str>,
    /// The checker's own verdict, if it ran.
    pub verdict: Option<Verdict>,
}

impl Standing {
    /// The result of a model that was checked.
    fn checked(model: &'static str, verdict: Verdict) -> Standing {
        Standing { model, judgement: verdict.judgement, follows_from: None, verdict: Some(verdict) }
    }

    /// The result of a model that follows from the same result of another.
    fn inferred(model: &'static str, judgement: Judgement, from: &'static str) -> Standing {
        Standing { model, judgement, follows_from: Some(from), verdict: None }
    }
}

/// The results of a history for every model.
#[derive(Clone, Debug, PartialEq)]
pub struct Lattice {
    /// The results, with stronger models before weaker ones.
    pub standings: Vec<Standing>,
    /// The models that each entry of `standings` directly implies.
    implied: Vec<Vec<&'static str>>,
}

/// Returns the register models, strongest first, each with the models that it directly implies.
fn register_models() -> Vec<(&'static str, Vec<&'static str>)> {
    MODELS.iter().map(|(model, weaker)| (*model, weaker.to_vec())).collect()
}

/// Returns the models for a history, strongest first, each with the models that it directly implies.
fn models_of(history: &History<'_>) -> Vec<(&'static str, Vec<&'static str>)> {
    if !has_transactions(history) {
        return register_models();
    }
    let weaker = |level: Level| level.implies().iter().map(|weaker| weaker.name()).collect();
    Level::ALL.into_iter().rev().map(|level| (level.name(), weaker(level))).collect()
}

/// Returns whether a history that satisfies the model `stronger` also satisfies `weaker`. Only
/// register models and isolation levels imply models other than themselves.
///
/// ```
/// assert!(hearsay_checkers::implies("linearizable", "monotonic-reads"));
/// assert!(hearsay_checkers::implies("serializable", "read-committed"));
/// assert!(!hearsay_checkers::implies("sequential", "linearizable"));
/// ```
pub fn implies(stronger: &str, weaker: &str) -> bool {
    let register_models =
        MODELS.iter().filter(|(model, _)| *model == stronger).flat_map(|(_, implied)| implied.iter().copied());
    let levels = Level::ALL.into_iter().filter(|level| level.name() == stronger);
    let isolation_levels = levels.flat_map(|level| level.implies().iter().map(|implied| implied.name()));
    stronger == weaker || register_models.chain(isolation_levels).any(|implied| implies(implied, weaker))
}

/// Checks a case against every register model, or every isolation level if it has transactions.
///
/// ```
/// use hearsay_checkers::{CheckOptions, dsl, strongest};
///
/// let history = "p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=1 [40..50]\np2 r x=2 [60..70]";
/// let lattice = strongest(&dsl::case(history).unwrap(), &CheckOptions::default());
/// assert!(lattice.strongest().contains(&"causal-memory"));
/// assert!(lattice.weakest_broken().contains(&"safe"));
/// ```
pub fn strongest(case: &Case, options: &CheckOptions) -> Lattice {
    strongest_by(case, || options.clone())
}

/// Like [`strongest`], but calls `options` before each model so that each can have its own
/// deadline.
pub fn strongest_by(case: &Case, options: impl Fn() -> CheckOptions) -> Lattice {
    let prepared = PreparedCase::of(case);
    let check_model = |model: &'static str, focused: Option<&FocusedCase<'_, '_>>| {
        let mut options = options();
        options.real_time_writes |= model == "linearizable";
        let checker = find(model).expect("every model has a checker");
        let check =
            || focused.and_then(|it| it.check(checker, &options)).unwrap_or_else(|| prepared.check(checker, &options));
        Standing::checked(model, options.observer.around(model, check))
    };
    let (models, implied): (Vec<_>, Vec<_>) = models_of(prepared.history()).into_iter().unzip();
    let strongest_result = check_model(models[0], None);
    let common = options();
    let all_follow = strongest_result.judgement == Judgement::Holds
        && models[1..].iter().all(|model| !is_conditional(models[0], model, &common));
    let is_long = prepared.history().len() > EXPLAINED_OPERATIONS_MAX;
    let needs_focus = is_long && strongest_result.judgement == Judgement::Violated;
    let focused = if needs_focus { FocusedCase::of(&prepared, &common) } else { None };

    // The weakest models come first, because they are the cheapest to check.
    let mut standings: Vec<Standing> = Vec::new();
    for (&model, weaker) in models.iter().zip(&implied).skip(1).rev() {
        let violated = standings.iter().find(|standing| {
            standing.judgement == Judgement::Violated
                && weaker.contains(&standing.model)
                && !is_conditional(model, standing.model, &common)
        });
        standings.push(match violated {
            _ if all_follow => Standing::inferred(model, Judgement::Holds, models[0]),
            Some(weaker) if is_long => {
                Standing::inferred(model, Judgement::Violated, weaker.follows_from.unwrap_or(weaker.model))
            }
            _ => check_model(model, focused.as_ref()),
        });
    }
    standings.push(strongest_result);
    standings.reverse();
    let mut lattice = Lattice { standings, implied };
    lattice.suspend_implications(&common);
    lattice.propagate();
    lattice
}

/// Returns the results of all register models, given a verdict that `linearizable` holds.
pub fn of_linearizable(verdict: Verdict) -> Lattice {
    let (models, implied): (Vec<_>, Vec<_>) = register_models().into_iter().unzip();
    let mut standings = vec![Standing::checked(models[0], verdict)];
    standings.extend(models[1..].iter().map(|model| Standing::inferred(model, Judgement::Holds, models[0])));
    Lattice { standings, implied }
}

/// Whether, with these options, `weaker` can be violated although `stronger` holds.
///
/// With [`CheckOptions::real_time_writes`], the session guarantees assume that writes take effect
/// in real-time order, which sequential and causal consistency do not. An allowed anomaly can have
/// a different name at a weaker isolation level.
fn is_conditional(stronger: &str, weaker: &str, options: &CheckOptions) -> bool {
    if Level::find(stronger).is_some() {
        return !options.transactions.allow.is_empty();
    }
    options.real_time_writes
        && matches!(weaker, "monotonic-reads" | "read-your-writes" | "monotonic-writes" | "writes-follow-reads")
        && !matches!(stronger, "linearizable" | "monotonic-quorum-reads")
}

impl Lattice {
    /// Replaces verdicts with others that rest on more evidence, such as the sessions of a run.
    pub fn revise(&mut self, revisions: &[Verdict]) {
        let find = |model: &str| revisions.iter().find(|revision| revision.checker == model);
        for standing in &mut self.standings {
            // A result that was inferred from another model may have lost its basis.
            let has_lost_basis = standing.follows_from.is_some_and(|source| find(source).is_some());
            let own = standing.verdict.clone().or_else(|| has_lost_basis.then(|| Verdict::new(standing.model)));
            let own = if has_lost_basis || standing.judgement == Judgement::Holds { own } else { None };
            if let Some(verdict) = find(standing.model).cloned().or(own) {
                *standing = Standing::checked(standing.model, verdict);
            }
        }

        // A known order of writes is an additional assumption, as real-time order is.
        self.suspend_implications(&CheckOptions { real_time_writes: true, ..CheckOptions::default() });
        self.propagate();
    }

    /// Removes each conditional implication that this history does not satisfy.
    fn suspend_implications(&mut self, options: &CheckOptions) {
        for at in 0..self.standings.len() {
            let Standing { model, judgement, .. } = self.standings[at];
            let mut implied = self.implied[at].clone();
            implied.retain(|weaker| {
                judgement == Judgement::Violated
                    || self.judgement_of(weaker) != Judgement::Violated
                    || !is_conditional(model, weaker, options)
            });
            self.implied[at] = implied;
        }
    }

    /// Propagates violations to stronger models, where they override any result. Then propagates
    /// `holds` to weaker models whose result is unknown.
    fn propagate(&mut self) {
        for at in (0..self.standings.len()).rev() {
            let violated =
                self.implied[at].iter().copied().find(|weaker| self.judgement_of(weaker) == Judgement::Violated);
            if let Some(weaker) = violated
                && self.standings[at].judgement != Judgement::Violated
            {
                self.set_inferred(at, Judgement::Violated, weaker);
            }
        }
        for stronger in 0..self.standings.len() {
            if self.standings[stronger].judgement != Judgement::Holds {
                continue;
            }
            for at in 0..self.standings.len() {
                let follows = self.implied[stronger].contains(&self.standings[at].model);
                if follows && self.standings[at].judgement == Judgement::Unknown {
                    self.set_inferred(at, Judgement::Holds, self.standings[stronger].model);
                }
            }
        }
    }

    /// Sets the result at index `at`, and records the model from which it was inferred.
    fn set_inferred(&mut self, at: usize, judgement: Judgement, from: &'static str) {
        self.standings[at].judgement = judgement;
        self.standings[at].follows_from = Some(from);
    }

    /// Returns the result for a model.
    fn judgement_of(&self, model: &str) -> Judgement {
        let standing = self.standings.iter().find(|standing| standing.model == model);
        standing.expect("every model is checked").judgement
    }

    /// Returns one verdict per model, in the order of [`Lattice::standings`]. An inferred verdict
    /// names its source.
    pub fn verdicts(&self) -> Vec<Verdict> {
        let find_standing = |model: &str| self.standings.iter().find(|standing| standing.model == model);
        let verdict = |standing: &Standing| {
            let own = standing.verdict.clone().unwrap_or_else(|| Verdict::new(standing.model));
            let Some(from) = standing.follows_from else { return own };
            let why = match standing.judgement {
                Judgement::Holds => format!("{from} holds and implies this model."),
                _ => format!("This model implies {from}, which is violated."),
            };
            let mut operations = Vec::new();
            let mut kinds = Vec::new();
            let mut violations = 0;
            if standing.judgement == Judgement::Violated
                && let Some(violated) = find_standing(from).and_then(|from| from.verdict.as_ref())
            {
                operations = violated.operations.clone();
                kinds = violated.kinds.clone();
                violations = violated.violations;
            }
            let concluded = Verdict { explanation: Vec::new(), operations, kinds, violations, ..own };
            concluded.because(standing.judgement, why)
        };
        self.standings.iter().map(verdict).collect()
    }

    /// Returns the number of models that transitively imply this one. If it is violated, so are
    /// they.
    pub fn broken_above(&self, model: &str) -> usize {
        let mut above = vec![model];
        let mut next = 0;
        while let Some(weaker) = above.get(next).copied() {
            next += 1;
            for (stronger, _) in self.implications().filter(|(_, implied)| *implied == weaker) {
                if !above.contains(&stronger) {
                    above.push(stronger);
                }
            }
        }
        above.len() - 1
    }

    /// Returns the models that hold and are not implied by a stronger model that holds.
    pub fn strongest(&self) -> Vec<&'static str> {
        let implied = |model: &str| {
            self.implications()
                .any(|(stronger, weaker)| weaker == model && self.judgement_of(stronger) == Judgement::Holds)
        };
        self.models_with(Judgement::Holds).filter(|model| !implied(model)).collect()
    }

    /// Returns the violated models that imply no weaker violated model.
    pub fn weakest_broken(&self) -> Vec<&'static str> {
        let follows = |model: &str| {
            self.implications()
                .any(|(stronger, weaker)| stronger == model && self.judgement_of(weaker) == Judgement::Violated)
        };
        self.models_with(Judgement::Violated).filter(|model| !follows(model)).collect()
    }

    /// Returns the model with the smallest counterexample among the weakest violated models.
    pub fn clearest_broken(&self) -> Option<&'static str> {
        let verdicts = self.verdicts();
        let size = |model: &&str| {
            let verdict = verdicts.iter().find(|verdict| verdict.checker == **model);
            verdict.map(|verdict| (verdict.operations.len(), verdict.explanation.len()))
        };
        self.weakest_broken().into_iter().min_by_key(size)
    }

    /// Returns the models that have the given result.
    fn models_with(&self, judgement: Judgement) -> impl Iterator<Item = &'static str> + '_ {
        self.standings.iter().filter(move |standing| standing.judgement == judgement).map(|standing| standing.model)
    }

    /// Returns the direct implications as (stronger, weaker) pairs, in the order of
    /// [`Lattice::standings`].
    pub(crate) fn implications(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let both = self.standings.iter().zip(&self.implied);
        both.flat_map(|(standing, weaker)| weaker.iter().map(|weaker| (standing.model, *weaker)))
    }

    /// Formats the results as a table, strongest model first, followed by a summary.
    pub fn to_text(&self) -> String {
        let width = self.standings.iter().map(|standing| standing.model.len()).max().unwrap_or(0);
        let mut text = format!("  {:<width$}  verdict   reason\n", "model");
        for standing in &self.standings {
            let reason = match (standing.follows_from, &standing.verdict) {
                (Some(from), _) if standing.judgement == Judgement::Holds => {
                    format!("{from} holds and implies this model")
                }
                (Some(from), _) => format!("this model implies {from}, which is violated"),
                (None, Some(verdict)) => verdict.explanation.first().cloned().unwrap_or_default(),
                (None, None) => String::new(),
            };
            let line = format!("  {:<width$}  {:<8}  {reason}", standing.model, standing.judgement);
            text += line.trim_end();
            text.push('\n');
        }
        let names = |models: Vec<&'static str>| if models.is_empty() { "none".to_owned() } else { listed(&models) };
        text += &format!("Strongest models that hold: {}.\n", names(self.strongest()));
        text += &format!("Weakest models that are violated: {}.\n", names(self.weakest_broken()));
        text
    }
}
