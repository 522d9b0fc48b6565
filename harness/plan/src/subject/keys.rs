//! Every key of a subject file, with its type, default and meaning.
//!
//! Error messages, the JSON Schema and the reference page use these tables. A test compares them with the fields of
//! [`Subject`](super::Subject).

use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};

use super::custom_fault::TIMEOUT_MIN_MS;
use super::secrets::keys::{DOTENV, ENV_FILES, NOT_SECRET, SECRET_SOURCES, SECRETS};
use super::setup::SETUP_WITHIN_MIN_MS;
use crate::bounds::{NAME, PROCESSES_MAX};

const COMMAND: Shape = Shape::List(&Shape::Scalar);
const COMMANDS: Shape = Shape::List(&COMMAND);
const STOP_SIGNAL: Shape = Shape::Word(&["SIGTERM", "SIGINT", "SIGQUIT"]);
const RESTART: Shape = Shape::Word(&["no", "on-failure", "always"]);
const CONDITIONS: Shape = Shape::Dictionary("role", &Shape::Word(&["started", "ready", "completed"]));

/// The top-level keys of a subject file. The nested keys are reached through their shapes.
pub const SUBJECT_KEYS: &[KeySpec] = &[
    key!("subject", NAME, required, "The name of the system under test."),
    key!("about", Shape::Scalar, unset "no description", "One sentence that describes the system."),
    key!("extends", Shape::Text("subject"), unset "nothing is inherited",
        "A shipped subject, or the path of a file, from which this subject [inherits its keys](subjects.md#extends)."),
    key!("loaded_from", Shape::Text("path"), unset "the subject is shipped",
        "Only in a stored plan: the file from which the subject was read. A shrunk scenario refers to that file."),
    key!("parameters", Shape::Dictionary("name", &Shape::Scalar), default "{}",
        "Parameters with their default values. `{NAME}` stands for the value in commands, files, environment variables \
         and readiness checks. A campaign or `--set` can change it."),
    super::swarm::SWARM,
    SECRETS,
    NOT_SECRET,
    SECRET_SOURCES,
    DOTENV,
    key!("roles", Shape::Dictionary("role", &Shape::Map(ROLE_KEYS)), default "{}",
        "Groups of nodes with their own settings. Nodes are numbered in the order of the roles. The host name \
         `ROLE` resolves to all nodes of a role, and `ROLE-1` to its first node."),
    key!("nodes", Shape::Integer(1, PROCESSES_MAX as u64), default "3",
        "The number of nodes, unless the subject has `roles` or the campaign sets `cluster.nodes`."),
    key!("node_names", Shape::List(&Shape::Scalar), default "[]",
        "With the `maelstrom` client, the name of each node in messages, such as `[n0, n1, n2]`. By default, and in \
         all reports, the nodes are `n1` to `nN`."),
    key!("start", COMMAND, unset "required, unless there is an `image` or every role has its own",
        "The command that starts a node. The process must stay in the foreground."),
    key!("first_start", COMMAND, unset "`start`",
        "The command that starts a node for the first time. It is not used again, even if the disk is emptied."),
    key!("setup", COMMANDS, default "[]",
        "Commands that form the cluster. They run once, in order, on the clients' network, after every node listens. \
         Each command is retried until it succeeds."),
    key!("setup_within", Shape::duration_from(SETUP_WITHIN_MIN_MS), default "60s",
        "The time within which all `setup` commands must succeed."),
    key!("listening", Shape::Map(READY_KEYS), unset "the port of `ready.tcp` or `ready.http` is open",
        "The checks that every node must pass before `setup` runs."),
    key!("stop_signal", STOP_SIGNAL, unset "SIGTERM",
        "The signal that makes a node shut down gracefully."),
    key!("stop_timeout", Shape::duration_from(SETUP_WITHIN_MIN_MS), default "10s",
        "The time that a node gets to exit after `stop_signal`, before it is killed."),
    key!("restart", RESTART, unset "`no`",
        "Whether a node that exits by itself is started again. `on-failure` excludes exit status 0. A fatal signal, \
         or an exit that no fault can explain, still fails the run."),
    key!("sidecars", COMMANDS, default "[]",
        "Commands for additional processes of each node. They start after the main process, and are killed, paused and \
         stopped with it.")
    .formerly("beside"),
    key!("prepare", COMMANDS, default "[]",
        "Commands that run in order on each node before its first start, and before a start with an empty disk. \
         The disk is synced after them."),
    key!("leave", COMMANDS, default "[]",
        "Commands that remove a node from the cluster when it retires, after it was killed to be replaced, or \
         before it rejoins with an empty disk. They run on the clients' network, and each must finish within a minute. \
         A command that fails is repeated for 10 s."),
    key!("rejoin", Shape::Map(REJOIN_KEYS), unset "`prepare` and `start` are used",
        "How to start a node whose disk was emptied, or a spare node that joins."),
    key!("files", Shape::Dictionary("file name", &Shape::Scalar), default "{}",
        "Files to create for each node in the directory `{files}`, with their contents. No fault affects them."),
    key!("disk", Shape::Map(crate::disk::DISK_KEYS), default "{}",
        "The size and crash model of the disk that holds `{data}`. A campaign can override each setting."),
    key!("environment", Shape::Dictionary("variable", &Shape::Scalar), default "{}",
        "Environment variables for the processes of a node."),
    ENV_FILES,
    key!("member", Shape::Scalar, default "\"{address}\"",
        "The template for each node's entry in `{members}` and `{others}`."),
    key!("ready", Shape::Map(READY_KEYS), default "{}",
        "Readiness checks. A node is ready when all given checks pass and it answers a read."),
    key!(
        "client",
        Shape::Either(&[Shape::Text("built-in client"), Shape::Map(CLIENT_KEYS)]),
        unset "only the `command` workload can run",
        "The client: the name of a built-in client, `maelstrom`, or a map with `name`, `http`, `program` or `maelstrom`."
    ),
    key!("schema", Shape::Text("path"), unset "no schema",
        "The file that creates the tables of `statements`, relative to the subject file."),
    key!("statements", Shape::Dictionary("data type", &Shape::Dictionary("operation", &Shape::Scalar)), default "{}",
        "The [statement](subjects.md#your-own-tables) for each operation, with the parameters `:key`, `:value` and \
         `:expected`."),
    key!("transactions", Shape::Word(&["any", "single-append"]), unset "Hearsay probes the client program",
        "The list transactions that the client program supports. With `single-append`, a transaction has at most \
         one append and uses no key twice, which leaves most anomalies untested."),
    key!("leader", Shape::Either(&[Shape::Word(&["client"]), COMMAND]), unset "a built-in client asks its server",
        "How to find the leader for `target: leader`. A command runs once per node on the clients' network, and \
         prints the name or address of the leader as that node sees it. With `client`, the client program answers \
         `leader` requests."),
    key!("promises", Shape::Dictionary("workload", &Shape::OneOrMore(&Shape::Text("model"))), default "{}",
        "The system's guarantees for each workload, such as `{register: [convergence, monotonic-reads]}`. A campaign \
         requires them to hold, unless its `expect` names them."),
    key!("session", Shape::Word(&["client", "connection"]), unset "until Hearsay restarts the client program",
        "The lifetime of the session guarantees. With `client`, they survive even a restart of the client program. \
         With `connection`, they last for one connection."),
    key!("write_order", Shape::Word(&["causal", "real-time", "version", "siblings"]), default "causal",
        "The rule that decides which of two writes to a register is newer: the one that causally follows the other, \
         the one that began after the other completed, or the one for which the client program reports the greater \
         `version`. With [`siblings`](client-protocol.md#siblings), a write replaces only the values that its client has \
         seen."),
    key!("deletes", Shape::Word(&["permanent", "reveal-conflicts", "unsupported"]),
        unset "Hearsay probes the client program",
        "The effect of deleting a register. A `permanent` delete is ordered like any other write. With \
         `reveal-conflicts`, a delete may reveal a value that had lost a conflict, as in CouchDB."),
    key!("local_reads", Shape::Boolean, default "false",
        "Whether the client program has `read-local`, which `wait: converged` then uses. A promise of `convergence` \
         implies it."),
    key!("pending_work", Shape::Boolean, default "false",
        "Whether the client program reports each node's [undelivered hints and running \
         transfers](client-protocol.md#pending-work). Hearsay then waits for them before it compares the replicas."),
    key!("survives", Shape::List(&Shape::Word(&["wipe", "wipe-before-repair", "restore", "join", "retire", "replace",
        "address-change", "lasting-crash", "lasting-partition"])),
        default "[]",
        "Additional faults under which the promises hold. The standard campaign injects them. A `lasting` fault is \
         [never healed](lasting-faults.md). `wipe-before-repair` implies `wipe`, and adds a wipe \
         [while another replica is stale](standard-campaign.md#bare-quorums)."),
    key!("repair_interval", Shape::Duration(1, super::behavior::REPAIR_INTERVAL_MAX_MS), unset "at most 2s",
        "The time between two runs of the system's anti-entropy. The standard campaign allows that time for a \
         repair after a node has lost data, and before it checks convergence."),
    key!("silent_power_cuts", Shape::Boolean, unset "`true`",
        "Whether a machine that has lost power or was replaced sends nothing. If false, it closes and refuses \
         connections as after a crash. A campaign's `faults.silent_power_cuts` takes precedence."),
    key!("storage", Shape::Word(&["disk", "memory"]), default "disk",
        "The place where a node keeps its data. With `memory`, the standard campaign has no power cuts, and \
         restarts only one node at a time."),
    key!("levels", Shape::Map(LEVELS_KEYS), default "{}",
        "The system's own consistency levels and their guarantees. The client program receives their names."),
    key!("requires", COMMANDS, default "[]",
        "Commands that must succeed on the host before a run, such as `[python3, -c, import pymongo]`. If one fails, \
         Hearsay shows `install`."),
    key!("version", COMMAND, default "[]", "A command that prints the system's version, for the report."),
    key!("install", Shape::Scalar, unset "no hint",
        "The shell command that installs the system. Hearsay shows it if the program is missing, but never runs it."),
    key!("directory", Shape::Text("path"), unset "the directory of the subject file",
        "The working directory of all commands, relative to the subject file.")
    .formerly("folder"),
    key!("not_root", Shape::Boolean, default "false",
        "Whether the processes see themselves as the user `nobody`, for programs that refuse to run as root. They \
         still own their files."),
    key!("image", Shape::Text("image"), unset "the host's programs",
        "The container image in which the commands of a node run, such as `redis:7.2` or `oci-archive:db.tar`. Its \
         Entrypoint and Cmd are the default for `start`, and a `start` that begins with an option is appended to them."),
    key!("data_mount", DATA_MOUNT, unset "only `{data}`",
        "With `image`, a directory of the image at which the node's disk is also mounted."),
    key!("faults", Shape::Dictionary("fault name", &Shape::Map(FAULT_KEYS)), default "{}",
        "Faults that the system's own commands inject. A campaign schedules them as `custom: {name: NAME}`."),
    key!("upgrade", Shape::Map(UPGRADE_KEYS), unset "no upgrade", "The version that the `upgrade` fault starts."),
    key!("forbidden_logs", Shape::List(&Shape::Scalar), default "[]",
        "Regular expressions that no line of a node's output may match, such as `[panic, FATAL]`. The model \
         `forbidden-logs` reports such lines."),
    key!("allowed_logs", Shape::List(&Shape::Scalar), default "[]",
        "Regular expressions for lines that are exempt from `forbidden_logs`."),
];

pub(super) const ROLE_KEYS: &[KeySpec] = &[
    key!("nodes", Shape::Integer(1, PROCESSES_MAX as u64), default "1",
        "The number of nodes, unless the campaign sets `cluster.roles`."),
    key!("clients", Shape::Boolean, default "true", "Whether clients send operations to these nodes."),
    key!("start", COMMAND, unset "the top-level key",
        "The command that starts these nodes. The top-level `first_start` and `rejoin` then do not apply to them."),
    key!("first_start", COMMAND, unset "the top-level key", "The command that starts these nodes for the first time."),
    key!("sidecars", COMMANDS, unset "the top-level key", "Commands for additional processes of these nodes."),
    key!("prepare", COMMANDS, unset "the top-level key", "Commands that run on these nodes before their first start."),
    key!("leave", COMMANDS, unset "the top-level key", "Commands that remove one of these nodes from the cluster."),
    key!("rejoin", Shape::Map(REJOIN_KEYS), unset "the top-level key",
        "How to start one of these nodes after its disk was emptied."),
    key!("files", Shape::Dictionary("file name", &Shape::Scalar), default "{}",
        "Files in addition to the top-level files. They replace files of the same name."),
    key!("environment", Shape::Dictionary("variable", &Shape::Scalar), default "{}",
        "Environment variables in addition to the top-level variables. They replace variables of the same name."),
    ENV_FILES,
    key!("listening", Shape::Map(READY_KEYS), unset "the top-level key",
        "The checks that these nodes must pass before `setup` runs."),
    key!("ready", Shape::Map(READY_KEYS), unset "the top-level key",
        "The readiness checks of these nodes. The top-level `listening` then does not apply to them."),
    key!("image", Shape::Text("image"), unset "the top-level key", "The container image of these nodes."),
    key!("data_mount", DATA_MOUNT, unset "the top-level key",
        "A directory of the image at which the disk of these nodes is also mounted."),
    key!("faults", Shape::Dictionary("fault name", &Shape::Map(FAULT_KEYS)), default "{}",
        "Faults in addition to the top-level faults. They replace faults of the same name."),
    key!("upgrade", Shape::Map(UPGRADE_KEYS), unset "the top-level key, unless it replaces this role's `start` or `image`",
        "The version of these nodes that the `upgrade` fault starts."),
    key!("forbidden_logs", Shape::List(&Shape::Scalar), default "[]",
        "Forbidden patterns in addition to the top-level patterns."),
    key!("allowed_logs", Shape::List(&Shape::Scalar), default "[]",
        "Allowed patterns in addition to the top-level patterns."),
    key!("depends_on", Shape::Either(&[Shape::List(&Shape::Text("role")), CONDITIONS]), unset "the nodes start at once",
        "The roles for which the first start of these nodes waits. A list means `ready`, or `completed` for a job."),
    key!("restart", RESTART, unset "the top-level key", "Whether these nodes are started again after they exit."),
    key!("job", Shape::Boolean, default "false",
        "Whether the role runs once before the workload and must exit with 0, like a migration. Its nodes are \
         numbered last, serve no clients and are never the target of a fault."),
    key!("hostnames", Shape::List(&Shape::Text("host name")), default "[]",
        "Further host names that resolve to all of these nodes. A name with `{replica}` resolves to one node, whose \
         number in the role takes that place."),
    key!("hostname", Shape::Text("host name"), unset "the node's name, such as `n1`",
        "The name that `gethostname` returns. It also resolves. The role must have one node."),
    key!("entrypoint", COMMAND, unset "the image's Entrypoint",
        "With `image` and instead of `start`, replaces the image's Entrypoint and discards its Cmd."),
    key!("command", COMMAND, unset "the image's Cmd", "With `image` and instead of `start`, replaces the image's Cmd."),
    key!("volumes", Shape::List(&DATA_MOUNT), unset "only `{data}` and `data_mount` are on the disk",
        "With `image`, the directories that are on the node's disk. With this key, even if it is empty, the image's \
         Volumes and StopSignal also apply."),
    key!("mounts", Shape::Dictionary("absolute path", &Shape::Text("path")), default "{}",
        "With `image`, the host's file or directory for each path in the image, relative to `directory`. A node's \
         changes never reach the host. `{files}/NAME` mounts an entry of `files` instead."),
    key!("shared_volumes", Shape::Dictionary("absolute path", &Shape::Text("volume name")), default "{}",
        "With `image`, the volume for each path in the image, as `NAME` or `NAME/SUBDIRECTORY`. All paths with one \
         name show the same files. Disk faults affect the volume only if a single node uses it."),
    key!("shared_mounts", Shape::List(&DATA_MOUNT), default "[]",
        "The paths in `mounts` whose changes are visible to all nodes that share the same files of the host."),
    key!("tmpfs", Shape::List(&DATA_MOUNT), default "[]",
        "With `image`, the directories that are in memory and empty at every start."),
    key!("no_copy", Shape::List(&DATA_MOUNT), default "[]",
        "The paths in `volumes` and `shared_volumes` that do not receive the image's files."),
    key!("read_only", Shape::List(&DATA_MOUNT), default "[]",
        "The paths in `volumes`, `mounts`, `shared_volumes` and `tmpfs` that these nodes cannot change."),
    key!("stdin_open", Shape::Boolean, default "false",
        "With `image`, whether the standard input stays open, which keeps a shell running."),
    key!("health_check", COMMAND, unset "not checked",
        "A readiness command that runs on the node, with its network, image, files and environment. It must succeed \
         within 30 s."),
    key!("working_dir", DATA_MOUNT, unset "the image's WorkingDir", "With `image`, the working directory of these nodes."),
    key!("user", Shape::Scalar, unset "the image's User, or the user to whom its entry point switches",
        "With `image`, the user of these nodes, as `USER` or `USER:GROUP` with names or numbers."),
    key!("not_root", Shape::Boolean, unset "the top-level key", "Whether these nodes see themselves as `nobody`."),
    key!("stop_signal", STOP_SIGNAL, unset "the top-level key", "The signal that shuts these nodes down gracefully."),
];

const DATA_MOUNT: Shape = Shape::Pattern { label: "absolute path", regex: "^[/{]", example: "/var/lib/db" };

const FAULT_KEYS: &[KeySpec] = &[
    key!(
        "inject",
        COMMAND,
        required,
        "The command that injects the fault. It runs once for each target, and must succeed."
    ),
    key!("heal", COMMAND, unset "nothing to undo", "The command that heals the fault. It also runs if `inject` failed."),
    key!("run_on", Shape::Word(&["clients", "node"]), default "clients",
        "Whether the commands run on the clients' network or on the target node."),
    key!("timeout", Shape::duration_from(TIMEOUT_MIN_MS), default "30s",
        "The time after which a command is killed and counts as failed."),
    key!("purpose", Shape::Word(&["fault", "maintenance", "repair"]), default "fault",
        "With `maintenance`, the command is [routine work](../guides/custom-faults.md#repairs-and-other-maintenance) that \
         may fail during other faults. With `repair`, Hearsay also runs it before the replicas must agree."),
];

const UPGRADE_KEYS: &[KeySpec] = &[
    key!("start", COMMAND, unset "unchanged", "The command that starts the new version."),
    key!("image", Shape::Text("image"), unset "unchanged", "The container image of the new version."),
    key!("version", COMMAND, unset "with a new `image`, the top-level key",
        "A command that prints the new version, for the report."),
    key!("before", COMMANDS, default "[]",
        "Commands that run on each node once, before the new version first starts, such as a migration."),
    key!("sidecars", COMMANDS, unset "unchanged", "Commands for the additional processes of an upgraded node."),
    key!("rejoin", Shape::Map(REJOIN_KEYS), unset "as before the upgrade, but with the new `start`",
        "How to start an upgraded node whose disk was emptied."),
    key!("files", Shape::Dictionary("file name", &Shape::Scalar), default "{}",
        "Files to add to the node's `files`. They replace files of the same name."),
    key!("environment", Shape::Dictionary("variable", &Shape::Scalar), default "{}",
        "Environment variables to add. They replace variables of the same name."),
];

const LEVELS: Shape =
    Shape::Dictionary("level", &Shape::Dictionary("workload", &Shape::OneOrMore(&Shape::Text("model"))));

const LEVELS_KEYS: &[KeySpec] = &[
    key!("read", LEVELS, default "{}",
        "The read levels, each with the models that hold at that level, such as `{local: {set: set}}`."),
    key!("write", LEVELS, default "{}", "The write levels, each with the models that hold at that level."),
    key!("read_level", Shape::Scalar, unset "the first read level", "The read level, unless the campaign sets one."),
    key!("write_level", Shape::Scalar, unset "the first write level", "The write level, unless the campaign sets one."),
];

const REJOIN_KEYS: &[KeySpec] = &[
    key!("before", COMMANDS, default "[]", "Commands that run on the node first, instead of `prepare`."),
    key!("start", COMMAND, required, "The command that starts the node, instead of the top-level `start`."),
];

const READY_KEYS: &[KeySpec] = &[
    key!("tcp", Shape::Pattern { label: "HOST:PORT", regex: ":", example: "{address}:6379" }, unset "not checked",
        "An address that must accept connections, such as `\"{address}:6379\"`."),
    key!("http", Shape::Pattern { label: "http:// URL", regex: "^http://", example: "http://{address}:2379/health" },
        unset "not checked", "A URL that must respond, such as `\"http://{address}:2379/health\"`."),
    key!("status", Shape::Integer(100, 599), unset "any status from 200 to 299", "The status that `http` must return."),
    key!("run", COMMAND, unset "not checked", "A command that must exit successfully."),
];

const CLIENT_KEYS: &[KeySpec] = &[
    key!("name", Shape::Text("built-in client"), unset "none", "The name of a built-in client."),
    key!("port", Shape::Integer(1, u16::MAX as u64), unset "the system's default port",
        "With `name`, the port on every node. For `redis-sentinel`, this is the Sentinel's port."),
    key!("user", Shape::Scalar, unset "no user; `postgres` for PostgreSQL", "With `name`, the user to log in as."),
    key!("password", Shape::Scalar, unset "no password",
        "With `name`, the password. It is not copied into plans or reports."),
    key!("password_env", Shape::Text("variable"), unset "no password",
        "With `name`, the environment variable that contains the password."),
    key!("password_from", Shape::Text("path"), unset "no password",
        "With `name`, a subject file whose `client.password` is used. A stored plan has this key instead of \
         `password`. If the file is missing, the variable `HEARSAY_PASSWORD` is used."),
    key!("database", Shape::Scalar, unset "`postgres`", "With `name: postgres`, the database to connect to."),
    key!("program", COMMAND, unset "none",
        "The command of a client program. It reads JSON requests from standard input and writes JSON responses to \
         standard output, one per line."),
    key!("shared", Shape::Boolean, default "false",
        "With `program`, whether one process serves all clients and may respond in any order. Otherwise each client \
         has its own process."),
    key!("http", Shape::Map(super::http::HTTP_KEYS), unset "none",
        "The [HTTP request](subjects.md#http-clients) for each operation."),
    key!("maelstrom", Shape::Map(MAELSTROM_KEYS), unset "none",
        "The nodes use Maelstrom's protocol on standard input and output. The map configures the network between \
         them."),
];

const TOPOLOGIES: &[&str] = &["line", "grid", "tree2", "tree3", "tree4", "total"];

const MAELSTROM_KEYS: &[KeySpec] = &[
    key!("latency_ms", Shape::Integer(0, u32::MAX as u64), default "0",
        "The mean latency of messages between nodes, in milliseconds. Messages from and to clients are not delayed."),
    key!("latency_dist", Shape::Word(&["constant", "uniform", "exponential"]), default "constant",
        "The distribution of the latency. `uniform` ranges from 0 to twice the mean."),
    key!(
        "topology",
        Shape::Either(&[Shape::Word(TOPOLOGIES), Shape::FormerWord(&["tree"])]),
        default "grid",
        "The neighbors that each node is given in the `broadcast` workload."
    ),
];
