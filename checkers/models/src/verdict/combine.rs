//! Combines the verdicts on disjoint parts of a history, such as its keys.

use super::reason::Reason;
use super::{Judgement, Verdict, forget_reason};

/// The suffixes of evidence names that are merged by taking the maximum instead of the sum.
const MAXIMUM_SUFFIXES: [&str; 2] = ["_ms", "_max"];

/// The effect of a part that has nothing that could violate the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Vacuous {
    /// The other parts can still prove the model.
    Neutral,
    /// The combined verdict is at best `unknown`.
    Undecided,
}

impl Verdict {
    /// Returns the most serious of the verdicts, with the findings, the evidence and the assumptions
    /// of all. Among equally serious verdicts, the first gives the explanation.
    ///
    /// # Panics
    /// Panics if there is no part.
    pub fn combine(mut parts: Vec<Verdict>, vacuous: Vacuous) -> Verdict {
        let leader = (0..parts.len()).min_by_key(|at| parts[*at].rank(vacuous)).expect("a history has a part");
        let mut combined = parts.remove(leader);
        for mut part in parts {
            combined.violations += part.violations;
            for found in part.kinds {
                combined.found_named(&found.kind, found.count);
            }
            for assumption in part.assumptions {
                combined.assume(assumption);
            }

            forget_reason(&mut part.evidence);
            for (name, number) in part.evidence {
                let is_maximum = MAXIMUM_SUFFIXES.iter().any(|end| name.ends_with(end));
                let sum = combined.evidence.entry(name).or_default();
                *sum = if is_maximum { sum.max(number) } else { *sum + number };
            }
        }
        combined
    }

    /// Returns a number that is lower for a more serious verdict.
    pub(crate) fn rank(&self, vacuous: Vacuous) -> u8 {
        let is_vacuous = self.reason().is_some_and(Reason::is_vacuous);
        match self.judgement {
            Judgement::Violated => u8::from(self.liveness),
            Judgement::Unknown if !is_vacuous => 2,
            Judgement::Unknown if vacuous == Vacuous::Undecided => 3,
            Judgement::Holds => 4,
            Judgement::Unknown => 5,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violated(kind: &str, liveness: bool) -> Verdict {
        let mut verdict = Verdict { violations: 1, liveness, ..Verdict::new("m") };
        verdict.found_named(kind, 1);
        verdict.because(Judgement::Violated, kind)
    }

    #[test]
    fn the_more_serious_part_decides_in_either_order() {
        let by_seriousness = [
            violated("lost", false),
            violated("late", true),
            Verdict::new("m").unknown(Reason::Time, "slow"),
            Verdict::new("m").because(Judgement::Holds, "fine"),
            Verdict::new("m").unknown(Reason::NothingToJudge, "idle"),
        ];
        for (at, serious) in by_seriousness.iter().enumerate() {
            for mild in &by_seriousness[at + 1..] {
                for parts in [vec![serious.clone(), mild.clone()], vec![mild.clone(), serious.clone()]] {
                    let combined = Verdict::combine(parts, Vacuous::Neutral);
                    assert_eq!(combined.explanation, serious.explanation);
                    assert_eq!((combined.judgement, combined.reason()), (serious.judgement, serious.reason()));
                    assert_eq!(combined.kinds, [serious.kinds.clone(), mild.kinds.clone()].concat());
                }
            }
        }
    }

    #[test]
    fn a_vacuous_part_can_withhold_a_pass() {
        let holds = Verdict::new("m").because(Judgement::Holds, "fine");
        let idle = Verdict::new("m").unknown(Reason::NothingToJudge, "idle");
        assert_eq!(Verdict::combine(vec![holds, idle], Vacuous::Undecided).reason(), Some(Reason::NothingToJudge));
    }
}
