//! Validation of cluster and client names, which become part of DNS names in certificates.

/// A name that is not valid in a certificate's DNS name.
#[derive(Debug, thiserror::Error)]
#[error(
    "invalid {what} name {name:?}\nhelp: use 1 to 40 characters from a-z, 0-9 and '-', without '-' at the start or end"
)]
pub struct NameError {
    what: &'static str,
    name: String,
}

/// Checks that `name` is a single DNS label.
///
/// # Errors
/// Returns an error if it is not. The message calls it a `what` name, such as a cluster name.
pub fn check_label(what: &'static str, name: &str) -> Result<(), NameError> {
    let is_valid = (1..=40).contains(&name.len())
        && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
        && !name.starts_with('-')
        && !name.ends_with('-');
    if is_valid { Ok(()) } else { Err(NameError { what, name: name.to_owned() }) }
}
