//! The models of registers by name, as callers see them: made of what each says of itself in its file.

use super::registry::{CHECKERS, find};
use crate::checker::{Checker, Domain, RegisterProperties};

/// A model of registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterModel {
    /// Name of its checker.
    pub name: &'static str,
    /// Whether each key is judged by itself.
    pub by_key: bool,
    /// Whether one pass over a history can decide it.
    pub one_pass: bool,
    /// Whether a history of another system is judged by it unasked.
    pub unasked: bool,
}

/// All models of registers, sessions first.
pub const REGISTER_MODELS: &[RegisterModel] = &models::<{ count() }>();

const fn count() -> usize {
    let (mut at, mut count) = (0, 0);
    while at < CHECKERS.len() {
        count += matches!(CHECKERS[at].domain, Domain::Registers(_)) as usize;
        at += 1;
    }
    count
}

const fn models<const COUNT: usize>() -> [RegisterModel; COUNT] {
    let mut models = [RegisterModel { name: "", by_key: false, one_pass: false, unasked: false }; COUNT];
    let (mut at, mut next) = (0, 0);
    while at < CHECKERS.len() {
        if let Checker { name, domain: Domain::Registers(of), .. } = CHECKERS[at] {
            let one_pass = of.one_pass.is_some();
            models[next] = RegisterModel { name, by_key: of.by_key, one_pass, unasked: of.is_default };
            next += 1;
        }
        at += 1;
    }
    models
}

/// What is known of the model of that name, if it is one of registers.
pub(crate) fn find_register_model(name: &str) -> Option<&'static RegisterProperties> {
    find(name).and_then(Checker::register_properties)
}
