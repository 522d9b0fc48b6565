//! The built-in clients and the shipped subjects, with their real servers.

mod clients;
mod clusters;
mod secrets;
