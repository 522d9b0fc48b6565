//! The public list of register models, derived at compile time from the registry.

use super::registry::{CHECKERS, find};
use crate::checker::{Checker, Domain, RegisterProperties};

/// The name and properties of a register model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterModel {
    /// Name of its checker.
    pub name: &'static str,
    /// Whether each key is checked independently.
    pub by_key: bool,
    /// Whether one pass over a history can decide it.
    pub one_pass: bool,
    /// Whether imported histories are checked against this model by default.
    pub unasked: bool,
}

/// All register models, starting with the session guarantees.
pub const REGISTER_MODELS: &[RegisterModel] = &models::<{ count() }>();

/// Counts the register models in the registry.
const fn count() -> usize {
    let mut at = 0;
    let mut count = 0;
    while at < CHECKERS.len() {
        count += matches!(CHECKERS[at].domain, Domain::Registers(_)) as usize;
        at += 1;
    }
    count
}

/// Copies the name and properties of each register model from the registry.
const fn models<const COUNT: usize>() -> [RegisterModel; COUNT] {
    let mut models = [RegisterModel { name: "", by_key: false, one_pass: false, unasked: false }; COUNT];
    let mut at = 0;
    let mut next = 0;
    while at < CHECKERS.len() {
        if let Checker { name, domain: Domain::Registers(properties), .. } = CHECKERS[at] {
            let one_pass = properties.one_pass.is_some();
            models[next] = RegisterModel { name, by_key: properties.by_key, one_pass, unasked: properties.is_default };
            next += 1;
        }
        at += 1;
    }
    models
}

/// Returns the properties of the named model, if it is a register model.
pub fn find_register_model(name: &str) -> Option<&'static RegisterProperties> {
    find(name).and_then(Checker::register_properties)
}
