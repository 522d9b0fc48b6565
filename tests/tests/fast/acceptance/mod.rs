//! A few runs on real processes that cover the main job. They need root or user namespaces, but no device.

mod own_node;
mod scenarios;
mod subjects;
