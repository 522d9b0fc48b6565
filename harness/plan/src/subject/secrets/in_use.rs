//! The secrets that this process has seen. All of its output is redacted with them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::Secret;
use super::names::is_conventional;
use super::value::{redact, sort_longest_first};

static IN_USE: Mutex<InUse> =
    Mutex::new(InUse { secrets: Vec::new(), spellings: Vec::new(), parameters: BTreeMap::new() });

struct InUse {
    /// Each secret with its placeholder, if it has one. The longest comes first.
    secrets: Vec<(Secret, Option<String>)>,
    /// The spellings of all secrets, longest first.
    spellings: Vec<String>,
    /// The parameters of all loaded subjects, each with whether any subject keeps it secret.
    parameters: BTreeMap<String, bool>,
}

impl Secret {
    /// Returns the secrets of all subjects that this process has loaded or started.
    pub fn all_in_use() -> Vec<Secret> {
        in_use().secrets.iter().map(|(secret, _)| secret.clone()).collect()
    }

    /// Redacts [all secrets in use](Secret::all_in_use).
    pub fn redact_all(text: &str) -> String {
        redact(text, &in_use().spellings)
    }

    /// Returns the secrets in use that have a placeholder, longest first.
    pub(crate) fn all_with_placeholders() -> Vec<(Secret, String)> {
        let in_use = in_use();
        in_use.secrets.iter().filter_map(|(secret, placeholder)| Some((secret.clone(), placeholder.clone()?))).collect()
    }

    /// Adds the secret to those in use. Options that contain it are printed with `placeholder`.
    pub(in crate::subject) fn mark_in_use(&self, placeholder: Option<&str>) {
        let mut in_use = in_use();
        let placeholder = placeholder.map(str::to_owned);
        if let Some((_, known)) = in_use.secrets.iter_mut().find(|(other, _)| other == self) {
            *known = known.take().or(placeholder);
            return;
        }

        let position = in_use.secrets.partition_point(|(other, _)| other.0.len() > self.0.len());
        in_use.secrets.insert(position, (self.clone(), placeholder));
        in_use.spellings.extend(self.spellings());
        sort_longest_first(&mut in_use.spellings);
    }

    pub(in crate::subject) fn mark_in_use_if_distinctive(&self) {
        if self.is_distinctive() {
            self.mark_in_use(None);
        }
    }
}

pub(in crate::subject) fn mark_parameter(name: &str, is_secret: bool) {
    *in_use().parameters.entry(name.to_owned()).or_default() |= is_secret;
}

/// Returns whether the value of a parameter must not be printed. The name decides if no loaded subject has it.
pub(crate) fn is_secret_parameter(name: &str) -> bool {
    in_use().parameters.get(name).copied().unwrap_or_else(|| is_conventional(name))
}

fn in_use() -> MutexGuard<'static, InUse> {
    IN_USE.lock().unwrap_or_else(PoisonError::into_inner)
}
