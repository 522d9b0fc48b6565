//! How Hearsay starts, configures and calls a subject.

mod cluster_description;
mod example_server;
mod inherited_variables;
mod java_home;
mod launching;
mod node_hosts;
mod register_clients;
mod services;
mod without_code;
mod workloads;
