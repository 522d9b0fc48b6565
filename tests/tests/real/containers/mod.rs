//! Nodes that run images, and projects that come from Compose files.

mod compose;
mod images;
mod isolation;
