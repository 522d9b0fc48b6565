//! Keeps secrets out of plans and output.
//!
//! A loaded campaign contains no secret. Each one is replaced with a placeholder, and the subject records where the
//! value comes from. Plans can therefore be stored and printed. The values are looked up again when the nodes start.
//!
//! ```text
//! subject, campaign, --set -> conceal -> plan with `{secret.NAME}` -> fill -> processes -> redact -> output
//! ```
//!
//! The password of a built-in client is a secret with its own keys, and with the placeholder `{password}`.

mod conceal;
mod env_file;
mod fill;
mod in_use;
pub(super) mod keys;
mod names;
mod password;
mod source;
#[cfg(test)]
mod tests;
mod value;
mod variables;

pub(crate) use conceal::{conceal_parameter, scalar_text};
pub use env_file::EnvFile;
pub use fill::SecretError;
pub(super) use fill::{LITERAL_BRACE, PLACEHOLDER_PREFIX};
pub(crate) use in_use::is_secret_parameter;
pub use names::secret_id;
pub(crate) use names::without_secret_lines;
pub(super) use names::without_source_lines;
pub(super) use password::PasswordSource;
pub use source::SecretSource;
pub use value::Secret;
pub use variables::{TemplatePart, VariableError, Variables};
