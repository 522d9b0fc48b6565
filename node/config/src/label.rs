//! Names of clusters and clients, which become part of DNS names in certificates.

/// A name that can't be part of a certificate's DNS name.
#[derive(Debug, thiserror::Error)]
#[error(
    "invalid {what} name {name:?}\nhelp: use 1 to 40 characters from a-z, 0-9 and '-', without '-' at the start or end"
)]
pub struct NameError {
    what: &'static str,
    name: String,
}

/// Checks that `name` is one DNS label.
///
/// # Errors
/// It is not; `what` is named in the sentence.
pub fn check_label(what: &'static str, name: &str) -> Result<(), NameError> {
    let fits = (1..=40).contains(&name.len())
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
        && !name.starts_with('-')
        && !name.ends_with('-');
    if fits { Ok(()) } else { Err(NameError { what, name: name.to_owned() }) }
}
