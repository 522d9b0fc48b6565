//! Host names, and their resolution inside the sandbox.
//!
//! The sandbox's mount namespace gets its own `/etc/hosts`, `/etc/resolv.conf` and
//! `/etc/nsswitch.conf`, which the nodes and the clients inherit. Resolvers that skip `/etc/hosts`
//! get the same answers from the [DNS server](super::dns). The host's files are never written.
//! If faults may affect the names of the nodes, `/etc/hosts` omits them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use nix::fcntl::OFlag;
use nix::sched::{CloneFlags, unshare};

use super::dns::{LOCALHOST, NameServer};
use crate::addresses;
use crate::inside::Sandbox;
use crate::mounts::{bind, context, descriptor_path, open_path};

/// The host name of client programs and readiness commands.
pub(crate) const CLIENTS: &str = "clients";
/// glibc asks the host's name service cache first if it finds a socket in one of these directories.
const NSCD_DIRECTORIES: [&str; 2] = ["/run/nscd", "/var/run/nscd"];

/// Makes the names of `nodes`, their `aliases`, the clients' name and `localhost` resolve, and all other names fail.
/// The harness's address must already be assigned.
pub(crate) fn configure_resolution(
    sandbox: &Sandbox,
    nodes: &[NodeId],
    aliases: &BTreeMap<String, BTreeSet<NodeId>>,
    has_name_faults: bool,
) -> io::Result<NameServer> {
    let mut table = vec![(CLIENTS.to_owned(), Endpoint::Clients)];
    table.extend(nodes.iter().map(|&node| (node.to_string(), Endpoint::Node(node))));
    for (name, nodes) in aliases {
        table.extend(nodes.iter().map(|&node| (name.clone(), Endpoint::Node(node))));
    }

    let storage = sandbox.scratch().join("names");
    let empty = storage.join("empty");
    fs::create_dir_all(&empty)?;
    for directory in NSCD_DIRECTORIES.map(Path::new).into_iter().filter(|directory| directory.is_dir()) {
        bind(&empty, directory).map_err(context(format!("cannot hide {}", directory.display())))?;
    }

    // By default, glibc takes only one address for a name from this file, so DNS serves names with several.
    let unique = table.iter().filter(|(name, _)| aliases.get(name).is_none_or(|nodes| nodes.len() == 1));
    let fixed = unique.filter(|(_, end)| !has_name_faults || *end == Endpoint::Clients);
    let mut hosts = format!("{} {LOCALHOST}\n", Ipv4Addr::LOCALHOST);
    hosts.extend(fixed.map(|(name, end)| format!("{} {name}\n", addresses::endpoint(*end))));
    replace_file(Path::new("/etc/hosts"), &storage, &hosts)?;
    replace_file(Path::new("/etc/resolv.conf"), &storage, &format!("nameserver {}\n", addresses::HARNESS))?;
    let nsswitch = Path::new("/etc/nsswitch.conf");
    replace_file(nsswitch, &storage, &with_sandbox_hosts(&fs::read_to_string(nsswitch).unwrap_or_default()))?;
    NameServer::start(table, has_name_faults).map_err(context("cannot start the DNS server"))
}

/// Gives the calling thread, and the `command` that it will start, a host name of their own.
pub(crate) fn set_host_name(name: &str, command: &mut Command) -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWUTS).map_err(context("cannot create a UTS namespace"))?;
    uapi::sethostname(name.as_bytes()).map_err(context("cannot set the host name"))?;
    // Containers and some shells export the host's name.
    if std::env::var_os("HOSTNAME").is_some() && command.get_envs().all(|(variable, _)| variable != "HOSTNAME") {
        command.env("HOSTNAME", name);
    }
    Ok(())
}

/// Mounts a file with the given `text`, which is stored in `storage`, over `path`. Does nothing if
/// `path` does not exist, because creating it would change the host.
pub(super) fn replace_file(path: &Path, storage: &Path, text: &str) -> io::Result<()> {
    // A symbolic link is covered itself, because its target may not exist in the sandbox.
    let Ok(target) = open_path(path, OFlag::O_NOFOLLOW) else { return Ok(()) };
    let replacement = storage.join(path.file_name().unwrap_or_default());
    fs::write(&replacement, text)?;
    fs::set_permissions(&replacement, Permissions::from_mode(0o644))?;
    let mounted = bind(&replacement, &descriptor_path(&target)).or_else(|_| bind(&replacement, path));
    mounted.map_err(context(format!("cannot replace {} in the sandbox", path.display())))
}

/// Replaces the `hosts` line of an `nsswitch.conf`, which may name services of the host such as
/// systemd-resolved or Avahi.
fn with_sandbox_hosts(nsswitch: &str) -> String {
    let is_hosts = |line: &&str| line.split(':').next().is_some_and(|database| database.trim() == "hosts");
    let others = nsswitch.lines().filter(|line| !is_hosts(line));
    others.chain(["hosts: files dns"]).map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_hosts_line_of_nsswitch_changes() {
        let original = "passwd: files sss\n hosts :  mymachines resolve [!UNAVAIL=return] files\nrpc: db\n";
        assert_eq!(with_sandbox_hosts(original), "passwd: files sss\nrpc: db\nhosts: files dns\n");
        assert_eq!(with_sandbox_hosts(""), "hosts: files dns\n");
    }
}
