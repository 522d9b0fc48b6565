//! The files and the Rust API of earlier releases.

mod released;
