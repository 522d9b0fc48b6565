//! The I/O behind `hearsay check`: history files, and models that run as separate programs.
//!
//! The checkers do no I/O, so this crate connects them to the operating system.
//!
//! - [`history_file`] opens a history that may be compressed, UTF-16 or a pipe.
//! - [`model_program`] checks a history against a model that is written in any language.

pub mod history_file;
mod memory;
pub mod model_program;
#[cfg_attr(not(target_os = "linux"), path = "platform/portable.rs")]
mod platform;

pub use memory::default_memory_bytes;
