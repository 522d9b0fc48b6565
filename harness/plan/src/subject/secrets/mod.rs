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
//!
//! This directory knows no subject. `secret_concealment.rs` and `secret_filling.rs` apply it to one.

mod env_file;
mod in_use;
pub(super) mod keys;
mod names;
pub(super) mod placeholder;
pub(super) mod source;
mod value;
mod variables;

pub use env_file::EnvFile;
pub(crate) use in_use::is_secret_parameter;
pub(super) use in_use::mark_parameter;
pub use names::secret_id;
pub(crate) use names::without_secret_lines;
pub(super) use names::{is_conventional, without_source_lines};
pub(crate) use placeholder::conceal_parameter;
pub use source::SecretSource;
pub(crate) use source::scalar_text;
pub use value::Secret;
pub(super) use value::replace_outside_variables;
pub use variables::{TemplatePart, VariableError, Variables};

/// The maximum size of a file from which a secret is read, in bytes.
const FILE_SIZE_MAX: u64 = 1 << 20;
