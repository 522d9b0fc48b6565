//! Checks of the histories that other tools write.

mod imported_logs;
mod model_program;
mod styles;
