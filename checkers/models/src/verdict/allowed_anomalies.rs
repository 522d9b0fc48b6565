//! Exempts named anomalies from the isolation levels, for databases that allow them by design.
//!
//! The names are those that verdicts print (`internal`, `G-single-realtime`), in any letter case. A
//! name without `-process` or `-realtime` covers its entire family. An unknown name is an error,
//! because a misspelling would otherwise silently allow nothing.
//!
//! A *family* is an anomaly together with its two variants. The `-process` variant relies on the
//! order of each client's transactions, and the `-realtime` variant relies on real-time order.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::anomaly::{Anomaly, Scope};
use hearsay_support::suggest;

/// A set of anomalies that no level forbids. It is serialized as a list of names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub struct Allowed(BTreeSet<Anomaly>);

/// The error for an anomaly name that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("unknown anomaly `{name}`\nhelp: {help}", help = suggestion(name))]
pub struct UnknownAnomaly {
    /// The name.
    pub name: String,
}

impl Allowed {
    /// Parses a list of anomaly names.
    ///
    /// # Errors
    /// Returns an error for the first unknown name.
    ///
    /// ```
    /// use hearsay_checkers::transactions::{Allowed, Anomaly, Scope};
    ///
    /// let allowed = Allowed::parse(["internal", "g-single-realtime"]).unwrap();
    /// assert!(allowed.covers(Anomaly::Internal) && !allowed.covers(Anomaly::GSingle(Scope::Plain)));
    /// let error = Allowed::parse(["intrenal"]).unwrap_err().to_string();
    /// assert!(error.contains("did you mean `internal`?"));
    /// ```
    pub fn parse<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> Result<Allowed, UnknownAnomaly> {
        let find = |name: &str| {
            let found = Anomaly::all().into_iter().find(|known| known.to_string().eq_ignore_ascii_case(name.trim()));
            found.ok_or_else(|| UnknownAnomaly { name: name.to_owned() })
        };
        names.into_iter().map(|name| find(name.as_ref())).collect::<Result<_, _>>().map(Allowed)
    }

    /// Whether an anomaly is allowed.
    pub fn covers(&self, anomaly: Anomaly) -> bool {
        self.0.iter().any(|allowed| allowed.is_kind_of(anomaly))
    }

    /// Whether nothing is allowed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The anomalies that were named.
    pub fn iter(&self) -> impl Iterator<Item = Anomaly> + '_ {
        self.0.iter().copied()
    }
}

impl TryFrom<Vec<String>> for Allowed {
    type Error = UnknownAnomaly;

    fn try_from(names: Vec<String>) -> Result<Allowed, UnknownAnomaly> {
        Allowed::parse(names)
    }
}

impl From<Allowed> for Vec<String> {
    fn from(allowed: Allowed) -> Vec<String> {
        allowed.0.iter().map(Anomaly::to_string).collect()
    }
}

/// The name of every anomaly, as verdicts print it.
pub fn anomaly_names() -> Vec<String> {
    Anomaly::all().iter().map(Anomaly::to_string).collect()
}

/// Lists the family names for an error message.
fn family_list() -> String {
    let families = Anomaly::all().into_iter().filter(|anomaly| anomaly.scope() == Scope::Plain);
    let families: Vec<String> = families.map(|anomaly| anomaly.to_string()).collect();
    format!("{}; most also accept the suffix -process or -realtime", families.join(", "))
}

/// Returns the help text for an unknown name, with the nearest valid name if there is one.
fn suggestion(name: &str) -> String {
    let names = anomaly_names();
    match suggest::nearest(name.trim(), names.iter().map(String::as_str)) {
        Some(meant) => format!("did you mean `{meant}`? The anomalies are {}", family_list()),
        None => format!("the anomalies are {}", family_list()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Allowed, anomaly_names};
    use crate::verdict::anomaly::{Anomaly, Scope};
    use crate::verdict::options::TransactionOptions;

    #[test]
    fn every_name_that_is_printed_is_known_and_a_family_covers_its_scopes() {
        let names = anomaly_names();
        let mut unique = names.clone();
        unique.sort();
        unique.dedup();
        assert_eq!(unique.len(), names.len());
        for name in &names {
            let allowed = Allowed::parse([name.to_uppercase()]).unwrap();
            assert_eq!(Vec::from(allowed), [name.as_str()]);
        }
        let family = Allowed::parse(["g-single"]).unwrap();
        let process = Allowed::parse(["G-single-process"]).unwrap();
        let covers = |allowed: &Allowed| Scope::ALL.map(|scope| allowed.covers(Anomaly::GSingle(scope)));
        assert_eq!((covers(&family), covers(&process)), ([true; 3], [false, true, true]));
        assert!(!family.covers(Anomaly::G2Item(Scope::Plain)) && !Allowed::default().covers(Anomaly::Internal));
    }

    #[test]
    fn unknown_names_are_refused_with_the_nearest_one_also_in_options() {
        let error = Allowed::parse(["internal", "g-singel"]).unwrap_err();
        assert!(error.to_string().starts_with("unknown anomaly `g-singel`\nhelp: did you mean `G-single`?"), "{error}");
        let options: TransactionOptions = serde_json::from_str(r#"{"allow": ["internal"]}"#).unwrap();
        assert!(options.allow.covers(Anomaly::Internal));
        let error = serde_json::from_str::<TransactionOptions>(r#"{"allow": ["internl"]}"#).unwrap_err();
        assert!(error.to_string().contains("did you mean `internal`?"), "{error}");
    }
}
