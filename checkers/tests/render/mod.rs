//! Tests of the SVG diagrams.

mod anomaly;
mod timeline;
