//! "Did you mean": the known name that was probably meant.

/// The known name nearest to a word, by letters left out, added, changed or exchanged; `None`: nothing is near enough to be
/// what was meant.
///
/// ```
/// assert_eq!(hearsay_checkers::nearest("linearisable", ["linearizable", "serializable"]), Some("linearizable"));
/// assert_eq!(hearsay_checkers::nearest("frobnicate", ["linearizable", "serializable"]), None);
/// ```
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // Longer words than any name are no slip, and cost.
    let word: String = word.chars().take(64).collect::<String>().to_lowercase().replace('_', "-");
    let distance = |name: &'a str| (strsim::osa_distance(&word, &name.to_lowercase().replace('_', "-")), name);
    let (distance, name) = known.into_iter().map(distance).min()?;
    // Half of a short word wrong is another word.
    let is_slip = distance <= 2 && distance * 2 < name.chars().count();
    is_slip.then_some(name)
}
