//! Chooses the models that decide the result if the user names none.
//!
//! Usually these are all [applicable](super::applicable) models. If the workload is known, only the
//! guarantee that it promises decides, and stronger models are information. The workload is known
//! if a store directory names it, or if the history has a shape that only Maelstrom records. A name
//! counts only if the operations agree with it.

use super::preparation::PreparedCase;
use super::registry::find;
use crate::checker::Domain;
use crate::checker::case::Case;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::{Record, Recording};
use hearsay_history::util::text::listed;

const EVENTUAL: &str = "eventual";
const LINEARIZABLE: &str = "linearizable";
const STRICT_SERIALIZABLE: &str = "strict-serializable";

/// Maelstrom's workloads, each with the model that it promises.
const WORKLOADS: [(&str, &str); 10] = [
    ("broadcast", EVENTUAL),
    ("echo", "echo"),
    ("g-counter", EVENTUAL),
    ("g-set", EVENTUAL),
    ("kafka", "log"),
    ("lin-kv", LINEARIZABLE),
    ("pn-counter", EVENTUAL),
    ("txn-list-append", STRICT_SERIALIZABLE),
    ("txn-rw-register", STRICT_SERIALIZABLE),
    ("unique-ids", "unique-ids"),
];

/// Returns the model that one of Maelstrom's workloads promises.
pub fn promise_of(workload: &str) -> Option<&'static str> {
    WORKLOADS.iter().find(|(name, _)| *name == workload).map(|(_, model)| *model)
}

/// Whether a name is that of an isolation level.
pub fn is_isolation_level(model: &str) -> bool {
    find(model).is_some_and(|checker| matches!(checker.domain, Domain::Transactions))
}

/// The settings of the test that recorded a history. The default describes an unknown test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TestSettings {
    /// The name of the workload.
    pub workload: Option<String>,
    /// The isolation levels that the test required. Only histories of transactions use them.
    pub consistency_models: Vec<String>,
}

/// The models to check if the user names none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DefaultModels {
    /// The models that must hold. The list is empty if no model fits.
    pub required: Vec<String>,
    /// Further models. Their verdicts are information, unless [`DefaultModels::decides`] is true.
    pub additional: Vec<String>,
    /// The reason for the choice, if the workload is known.
    pub note: Option<String>,
}

impl DefaultModels {
    /// Whether the verdict of an additional model shows a violation that the required models, whose
    /// verdicts are `required`, also forbid but could not see.
    pub fn decides(additional: &Verdict, required: &[Verdict]) -> bool {
        // `set-full` is Maelstrom's own checker, and it allows stale reads.
        let is_loss = additional.checker == "set-full"
            && additional.has(Kind::Lost)
            && required.iter().all(|verdict| verdict.judgement == Judgement::Holds);
        additional.judgement == Judgement::Violated && (is_loss || additional.checker == EVENTUAL)
    }
}

impl TestSettings {
    fn promise(&self) -> Option<&'static str> {
        promise_of(self.workload.as_deref()?)
    }

    /// Whether the workload is Maelstrom's linearizable key-value store.
    pub fn is_lin_kv(&self) -> bool {
        self.promise() == Some(LINEARIZABLE)
    }

    /// Returns the isolation levels that replace the default, which is to require all levels.
    fn weaker_levels(&self) -> &[String] {
        let is_weaker = |model: &String| {
            is_isolation_level(model) && find(model).is_some_and(|checker| checker.name != STRICT_SERIALIZABLE)
        };
        if self.consistency_models.iter().all(is_weaker) { &self.consistency_models } else { &[] }
    }

    /// Returns the models to request if a history is checked while it is read, before
    /// [`TestSettings::default_models`] can be called. An empty list requests all that apply.
    pub fn models_to_request(&self) -> Vec<String> {
        match self.promise() {
            Some(EVENTUAL) => vec![EVENTUAL.to_owned()],
            Some(STRICT_SERIALIZABLE) | None => self.weaker_levels().to_vec(),
            Some(_) => Vec::new(),
        }
    }

    /// Adds the facts that Maelstrom's protocol defines but its history omits. Call this before
    /// checking any built-in model. Returns a note if the meaning of reads changed.
    pub fn interpret(&self, recording: &mut Recording) -> Option<String> {
        let is_lin_kv = match self.workload {
            Some(_) => self.is_lin_kv(),
            None => recording.records.iter().any(has_lin_kv_error),
        };
        if !is_lin_kv || !recording.client_records().all(|record| matches!(&*record.f, "read" | "write" | "cas")) {
            return None;
        }

        recording.reading.starts_empty = true;
        for record in &mut recording.records {
            if &*record.f == "read" && maelstrom_error(record) == Some("key-does-not-exist") {
                record.kind = EventType::Ok;
                record.value = Datum::Nil;
                record.error = None;
            }
        }
        Some(
            "In Maelstrom's `lin-kv`, keys start empty, and a read that gets `key-does-not-exist` returns nil."
                .to_owned(),
        )
    }

    /// Chooses the models for a history that this test recorded.
    pub fn default_models(&self, case: &Case, options: &CheckOptions) -> DefaultModels {
        let prepared = PreparedCase::of(case);
        let applicable = prepared.models(options);
        let owned = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect::<Vec<_>>();
        let converges = applicable == ["counter"] || applicable == ["set", "set-full"];
        let is_recognized = converges && self.workload.is_none() && has_maelstrom_final_reads(prepared.history());

        let (required, additional) = match self.promise() {
            promise if is_recognized || (converges && promise == Some(EVENTUAL)) => {
                (owned(&[EVENTUAL]), owned(&applicable[applicable.len() - 1..]))
            }
            _ if applicable.contains(&STRICT_SERIALIZABLE) && !self.weaker_levels().is_empty() => {
                (self.weaker_levels().to_vec(), Vec::new())
            }
            // The final reads also reveal duplicates, and the loss of an indeterminate add.
            _ if applicable == ["removals"] => (owned(&applicable), owned(&[EVENTUAL])),
            // Like Jepsen's checker, `counter` does not compare reads with each other.
            _ if applicable == ["counter"] => (owned(&applicable), owned(&[LINEARIZABLE])),
            _ => (owned(&applicable), Vec::new()),
        };

        let recognized = "The history ends with final reads, as Maelstrom's broadcast and counter workloads do. They \
                          promise `eventual`.";
        let note = if is_recognized { Some(recognized.to_owned()) } else { self.note(&required) };
        DefaultModels { required, additional, note }
    }

    /// Describes how the settings led to the `required` models. Returns `None` if they had no part.
    pub fn note(&self, required: &[String]) -> Option<String> {
        if !self.consistency_models.is_empty() && required.iter().any(|model| is_isolation_level(model)) {
            let named = listed(&self.consistency_models.iter().map(|model| format!("`{model}`")).collect::<Vec<_>>());
            let effect = match self.consistency_models.iter().find(|model| !is_isolation_level(model)) {
                Some(unknown) => format!(" Hearsay has no isolation level `{unknown}`, so it checks every level."),
                None if self.weaker_levels().is_empty() => String::new(),
                None => " Use --strongest to see the other levels.".to_owned(),
            };
            let workload =
                self.workload.as_ref().map_or_else(String::new, |name| format!("the workload `{name}` and "));
            return Some(format!("The store names {workload}the consistency model {named}.{effect}"));
        }

        let workload = self.workload.as_ref()?;
        let promise = self.promise()?;
        Some(if required.iter().any(|model| model == promise) {
            let condition = if promise == STRICT_SERIALIZABLE { " by default" } else { "" };
            format!("The store names the workload `{workload}`, which promises `{promise}`{condition}.")
        } else {
            format!("The store names the workload `{workload}`, but the operations fit other models.")
        })
    }
}

/// Whether the record has an error of Maelstrom's `lin-kv`, which [`TestSettings::interpret`] uses.
pub fn has_lin_kv_error(record: &Record) -> bool {
    matches!(maelstrom_error(record), Some("key-does-not-exist" | "precondition-failed"))
        && matches!(&*record.f, "read" | "cas")
}

/// Returns the name of a definite error, which Maelstrom records as `[:name "text"]`.
fn maelstrom_error(record: &Record) -> Option<&str> {
    match (record.kind, record.error.as_deref()?.as_list()?) {
        (EventType::Fail, [name, _]) => name.as_name(),
        _ => None,
    }
}

/// Whether a history of broadcasts or of one counter has reads with `:final? true`.
fn has_maelstrom_final_reads(history: &History<'_>) -> bool {
    let is_plain = |event: EventView<'_>| event.key().is_none() && matches!(event.f(), "add" | "broadcast" | "read");
    let has_mark = |event: EventView<'_>| event.details().and_then(|all| all.get("final?")) == Some(&Datum::Bool(true));
    let events = || history.client_events();

    events().any(has_mark)
        && events().all(is_plain)
        && (events().any(|event| event.f() == "broadcast") || events().all(|event| event.value().items().is_none()))
}
