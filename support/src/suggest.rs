//! Suggests the intended name for a misspelling.

/// Returns the known name with the smallest edit distance from `word`, or `None` if no name is
/// close enough. Insertions, deletions, substitutions and transpositions each count as one edit.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // A very long word is not a typo of any name, and is expensive to compare.
    let word: String = word.chars().take(64).collect::<String>().to_lowercase().replace('_', "-");
    let distance = |name: &'a str| (strsim::osa_distance(&word, &name.to_lowercase().replace('_', "-")), name);
    let (distance, name) = known.into_iter().map(distance).min()?;
    // If half of a short name differs, the word is not a typo of it.
    let is_typo = distance <= 2 && distance * 2 < name.chars().count();
    is_typo.then_some(name)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_similar_name_is_suggested() {
        assert_eq!(super::nearest("linearisable", ["linearizable", "serializable"]), Some("linearizable"));
        assert_eq!(super::nearest("frobnicate", ["linearizable", "serializable"]), None);
    }
}
