//! Collects the anomalies found during inference, and formats transactions and keys for them.

use std::collections::BTreeMap;

use crate::transactions::finding::Finding;
use crate::verdict::anomaly::Anomaly;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::notation::operation_text;
use hearsay_history::transactions::{Key, TransactionHistory, TransactionId};
use hearsay_history::util::text::capitalized;

/// The anomalies other than cycles, with the first occurrence and the count of each kind.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) by_anomaly: BTreeMap<Anomaly, Finding>,
    /// The transactions of each first occurrence.
    transactions: BTreeMap<Anomaly, Vec<TransactionId>>,
}

impl Findings {
    /// Counts an anomaly. Only the first occurrence of each kind is described.
    pub(crate) fn add(&mut self, anomaly: Anomaly, transactions: &[TransactionId], describe: impl FnOnce() -> String) {
        if let Some(finding) = self.by_anomaly.get_mut(&anomaly) {
            finding.count += 1;
            return;
        }
        let mut finding = Finding::new(anomaly);
        finding.sentences.push(describe());
        self.by_anomaly.insert(anomaly, finding);
        let mut distinct: Vec<TransactionId> = Vec::new();
        distinct.extend(transactions.iter().filter(|id| !distinct.contains(id)).copied().collect::<Vec<_>>());
        distinct.dedup();
        self.transactions.insert(anomaly, distinct);
    }

    /// Returns the findings. Each explanation starts with the contents of its transactions.
    pub(crate) fn into_findings(self, history: &TransactionHistory) -> BTreeMap<Anomaly, Finding> {
        let Findings { mut by_anomaly, transactions } = self;
        for (anomaly, ids) in transactions {
            let finding = by_anomaly.get_mut(&anomaly).expect("every recorded anomaly has a finding");
            finding.operations = ids.iter().map(|id| history.transaction(*id).index).collect();
            finding.transactions.clone_from(&ids);
            let descriptions = std::mem::take(&mut finding.sentences);
            finding.sentences = ids
                .iter()
                .map(|id| transaction_text(history, *id))
                .chain(descriptions.iter().map(|text| capitalized(text)))
                .collect();
        }
        by_anomaly
    }
}

/// Returns the name of a transaction, such as `op 12`.
pub(crate) fn transaction_name(history: &TransactionHistory, id: TransactionId) -> String {
    history.transaction(id).index.to_string()
}

/// Formats a key, such as `x`. A numeric key becomes `key 7`, so that it does not look like a
/// value.
pub(crate) fn key_text(history: &TransactionHistory, key: Key) -> String {
    let name = history.key_name(key);
    let is_number = name.starts_with(|letter: char| letter.is_ascii_digit() || letter == '-');
    if is_number { format!("key {name}") } else { name.to_owned() }
}

/// The maximum number of micro-operations to print for one transaction.
const OPERATIONS_MAX: usize = 12;

/// Describes a transaction, such as `Op 12 of process 3: append(x, 1), r(y)=[2].`
pub(crate) fn transaction_text(history: &TransactionHistory, id: TransactionId) -> String {
    let transaction = history.transaction(id);
    let operations = history.operations(id);
    let mut parts: Vec<String> =
        operations.iter().take(OPERATIONS_MAX).map(|operation| operation_text(history, *operation)).collect();
    if operations.len() > OPERATIONS_MAX {
        parts.push(format!("and {} more", operations.len() - OPERATIONS_MAX));
    }
    let outcome = match transaction.outcome {
        Outcome::Ok => "",
        Outcome::Fail => " (aborted)",
        Outcome::Info => " (indeterminate)",
    };
    let process =
        if transaction.is_unnamed() { String::new() } else { format!(" of {}", history.process(transaction)) };
    format!("Op {}{process}{outcome}: {}.", transaction.index.0, parts.join(", "))
}
