//! The rule for ambiguous files: a verdict stands only if every plausible reading shares it.
//! Otherwise it is `unknown`, and names the option that selects each reading.

use std::collections::BTreeMap;

use super::sessions::depends_on_sessions;
use crate::checker::case::Case;
use crate::checker::per_key::has_nothing_to_judge;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::EventType;
use hearsay_history::recording::alternatives::{Alternatives, Answers, Question, Scope};
use hearsay_history::recording::{Record, Recording};
use hearsay_history::util::text::shell_quoted;

/// The maximum number of readings that are compared for one verdict.
const READINGS_MAX: usize = 64;
/// The maximum number of options that a message repeats for one group of earlier answers.
const OPTIONS_MAX: usize = 3;

/// Returns the verdict that all plausible readings of an imported history share, or `unknown`.
///
/// `verdict` is the verdict on `case`, and `check` gives the verdict on another reading.
/// `judge` applies this rule itself, so only a model of your own needs it.
///
/// # Errors
/// Returns the first error of `check`.
pub fn shared_verdict<E>(
    case: &Case,
    verdict: Verdict,
    check: &dyn Fn(&Case) -> Result<Verdict, E>,
) -> Result<Verdict, E> {
    let Some(first) = &case.recording else { return Ok(verdict) };
    let verdict = apply_caveat(verdict, first);
    match first.reading.alternatives.as_ref().filter(|others| others.records == first.records.len()) {
        Some(alternatives) => Comparison { first, alternatives, check }.run(verdict),
        None => Ok(verdict),
    }
}

/// Makes a verdict unknown if it depends on a plausible reading that cannot be built.
fn apply_caveat(verdict: Verdict, recording: &Recording) -> Verdict {
    let is_violated = verdict.judgement == Judgement::Violated;
    let caveat = if is_violated || recording.reading.is_undecided { recording.reading.caveat.as_ref() } else { None };
    let unchecked = if is_violated { None } else { recording.reading.unchecked.as_ref() };
    let Some(caveat) = caveat.or(unchecked) else { return verdict };

    let mut unknown = Verdict::new(&verdict.checker).unknown(Reason::Ambiguous, caveat.clone());
    if is_violated {
        unknown.explanation.push("As it was read, the history would violate the model:".to_owned());
        unknown.explanation.extend(verdict.explanation);
    }
    unknown
}

/// Whether two verdicts agree. A reading in which nothing could go wrong agrees with a pass.
fn agree(a: &Verdict, b: &Verdict) -> bool {
    let class = |verdict: &Verdict| if has_nothing_to_judge(verdict) { Judgement::Holds } else { verdict.judgement };
    class(a) == class(b)
}

fn is_in_scope(verdict: &Verdict, scope: Scope) -> bool {
    let passes = verdict.judgement == Judgement::Holds || has_nothing_to_judge(verdict);
    (passes || !scope.only_passes) && (depends_on_sessions(&verdict.checker) || !scope.only_session_models)
}

struct Comparison<'c, E> {
    first: &'c Recording,
    alternatives: &'c Alternatives,
    check: &'c dyn Fn(&Case) -> Result<Verdict, E>,
}

impl<E> Comparison<'_, E> {
    /// Visits every combination of answers until a verdict differs. The monotonic questions change
    /// together: if their weakest and their strictest answers agree, so does every mixture.
    fn run(&self, mut shared: Verdict) -> Result<Verdict, E> {
        // Each entry has some answers, the questions that remain, and the options for those answers.
        let mut pending = vec![(Answers::new(), self.alternatives.questions.clone(), String::new())];
        let mut readings = 1;

        while let Some((mut answers, open, options)) = pending.pop() {
            for group in open.chunk_by(|a, b| a.is_monotonic && b.is_monotonic) {
                for answer in 1..group[0].answers.len() {
                    let scope = group[0].scopes[answer];
                    if !is_in_scope(&shared, scope) {
                        continue;
                    }
                    readings += 1;
                    if readings > READINGS_MAX {
                        return Ok(too_many_readings(&shared));
                    }

                    let changed = with_answer(&answers, group, answer);
                    let (verdict, remaining) = self.check(&changed)?;
                    if !agree(&shared, &verdict) {
                        return self.explain(answers, &options, group, answer, [shared, verdict]);
                    }
                    if !scope.only_passes
                        && shared.judgement != Judgement::Holds
                        && verdict.judgement == Judgement::Holds
                    {
                        shared = verdict;
                    }
                    let added: String = group.iter().take(OPTIONS_MAX).map(|it| option(it, answer) + " ").collect();
                    pending.push((changed, remaining, options.clone() + &added));
                }
                answers = with_answer(&answers, group, 0);
            }
        }
        Ok(shared)
    }

    /// Checks one reading, with the facts that were added to the first reading after its import.
    fn check(&self, answers: &Answers) -> Result<(Verdict, Vec<Question>), E> {
        let (mut recording, open) = (self.alternatives.reread)(answers);
        let has_same_processes = !recording.reading.has_other_sessions || self.first.reading.has_other_sessions;
        let identity = |record: &Record| (record.line, record.time, has_same_processes.then(|| record.process.clone()));
        let known = self.first.reading.known.iter();
        let known: BTreeMap<_, _> =
            known.map(|(at, fact)| (identity(&self.first.records[*at as usize]), *fact)).collect();
        let invocations = (0..).zip(&recording.records).filter(|(_, record)| record.kind == EventType::Invoke);
        recording.reading.known = invocations.filter_map(|(at, it)| Some((at, *known.get(&identity(it))?))).collect();

        let case = Case { recording: Some(recording), ..Case::default() };
        Ok((shared_verdict(&case, (self.check)(&case)?, self.check)?, open))
    }

    /// Finds by bisection a question of the `group` that changes the verdict, and reports it.
    fn explain(
        &self,
        mut answers: Answers,
        options: &str,
        mut group: &[Question],
        answer: usize,
        mut verdicts: [Verdict; 2],
    ) -> Result<Verdict, E> {
        while group.len() > 1 {
            let (front, back) = group.split_at(group.len() / 2);
            let changed = with_answer(&answers, front, answer);
            let (verdict, _) = self.check(&changed)?;
            if agree(&verdicts[0], &verdict) {
                answers = changed;
                group = back;
            } else {
                verdicts[1] = verdict;
                group = front;
            }
        }

        let others = self.other_fields(&answers, &group[0], &verdicts[0])?;
        let line = group[0].line;
        let sentence = format!("The verdict depends on how the history is read, for example on line {line}.");
        let mut unknown = Verdict::new(&verdicts[0].checker).unknown(Reason::Ambiguous, sentence);
        for (answer, verdict) in [0, answer].into_iter().zip(verdicts) {
            let (result, details) = match verdict.judgement {
                Judgement::Holds => ("the model holds.", Vec::new()),
                Judgement::Violated => ("the model is violated:", verdict.explanation),
                Judgement::Unknown => ("the verdict is unknown:", verdict.explanation.into_iter().take(1).collect()),
            };
            unknown.explanation.push(format!("With `{options}{}`, {result}", option(&group[0], answer)));
            unknown.explanation.extend(details);
        }
        let has_more = self.alternatives.questions.len() > 1 + others.len();
        unknown.explanation.extend(others);
        if has_more {
            unknown.explanation.push("Other parts of the reading may matter too. `hearsay inspect` lists them.".into());
        }
        Ok(unknown)
    }

    /// Describes the further suspected fields that change the `verdict`, so that one run names them all.
    fn other_fields(&self, answers: &Answers, reported: &Question, verdict: &Verdict) -> Result<Vec<String>, E> {
        let is_open = |question: &&Question| {
            let is_field = question.scopes.iter().any(|scope| *scope != Scope::default());
            is_field && question.name != reported.name && !answers.contains_key(&question.name)
        };
        let mut sentences = Vec::new();
        for question in self.alternatives.questions.iter().filter(is_open).take(READINGS_MAX) {
            for answer in (1..question.answers.len()).filter(|answer| is_in_scope(verdict, question.scopes[*answer])) {
                let (other, _) = self.check(&with_answer(answers, std::slice::from_ref(question), answer))?;
                if !agree(verdict, &other) {
                    let [ignored, suspected] = [0, answer].map(|answer| option(question, answer));
                    sentences.push(format!("The verdict also differs between `{ignored}` and `{suspected}`."));
                    break;
                }
            }
        }
        Ok(sentences)
    }
}

fn option(question: &Question, answer: usize) -> String {
    format!("--assume {}", shell_quoted(&format!("{}={}", question.name, question.answers[answer])))
}

fn with_answer(answers: &Answers, questions: &[Question], answer: usize) -> Answers {
    answers.clone().into_iter().chain(questions.iter().map(|question| (question.name.clone(), answer))).collect()
}

fn too_many_readings(verdict: &Verdict) -> Verdict {
    let message = format!(
        "The history has more than {READINGS_MAX} plausible readings. Save them with `hearsay inspect --save-reading \
         FILE`, keep one meaning in each list, and pass the file to `--reading`."
    );
    Verdict::new(&verdict.checker).unknown(Reason::Ambiguous, message)
}
