//! Shows the operations of one mount, with their paths, to an interceptor that can hold or fail them.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::panic::RefUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hearsay_faults::{Event, FileOperation, Operation};

use super::tree::{Ino, ROOT};
use super::volume::Result;

/// A function that gets each event of a disk, and the destination if it is a rename. The disk is
/// blocked until the function returns. An error before an operation replaces that operation.
pub(crate) type Interceptor = Arc<dyn Fn(&Event, Option<&str>) -> Result<()> + Send + Sync + RefUnwindSafe>;

/// A name in a directory.
pub(super) type Entry<'a> = (Ino, &'a OsStr);

/// The maximum number of components in a path.
const DEPTH_MAX: usize = 2_048;

/// The file or directory on which an operation acts.
#[derive(Clone, Copy)]
pub(super) enum Operand<'a> {
    Inode(Ino),
    Entry(Entry<'a>),
    Renamed(Entry<'a>, Entry<'a>),
}

#[derive(Default)]
struct Known {
    parent: Ino,
    name: OsString,
    previous: Option<Operation>,
}

/// The latest name and the latest operation of each inode that the kernel has looked up.
#[derive(Default)]
pub(super) struct Names(Mutex<BTreeMap<Ino, Known>>);

impl Names {
    pub(super) fn set_name(&self, ino: Ino, entry: Entry<'_>) {
        let (parent, name) = entry;
        let mut all = self.lock();
        let known = all.entry(ino).or_default();
        known.parent = parent;
        known.name = name.to_owned();
    }

    pub(super) fn set_previous(&self, ino: Ino, operation: Operation) {
        self.lock().entry(ino).or_default().previous = Some(operation);
    }

    pub(super) fn forget(&self, ino: Ino) {
        self.lock().remove(&ino);
    }

    /// Describes an operation on `operand`, whose inode is `ino` if it exists.
    pub(super) fn describe(&self, operation: Operation, operand: Operand<'_>, ino: Option<Ino>) -> Described {
        let (path, new_path) = match operand {
            Operand::Inode(ino) => (self.path(ino, None), None),
            Operand::Entry((parent, name)) => (self.path(parent, Some(name)), None),
            Operand::Renamed(from, to) => (self.path(from.0, Some(from.1)), Some(self.path(to.0, Some(to.1)))),
        };
        let previous = ino.and_then(|ino| self.lock().get(&ino)?.previous);
        Described { file: FileOperation::new(operation, path, previous), new_path }
    }

    fn path(&self, mut ino: Ino, name: Option<&OsStr>) -> String {
        let all = self.lock();
        let mut parts = Vec::from_iter(name.map(OsStr::to_string_lossy));
        while let Some(known) = all.get(&ino)
            && ino != ROOT
            && parts.len() < DEPTH_MAX
        {
            parts.push(known.name.to_string_lossy());
            ino = known.parent;
        }

        parts.reverse();
        if parts.is_empty() { ".".to_owned() } else { parts.join("/") }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Ino, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An operation in the form in which an [`Interceptor`] receives it.
pub(super) struct Described {
    file: FileOperation,
    new_path: Option<String>,
}

impl Described {
    pub(super) fn before(&self, interceptor: &Interceptor) -> Result<()> {
        interceptor(&Event::Before(self.file.clone()), self.new_path.as_deref())
    }

    pub(super) fn after(self, interceptor: &Interceptor) {
        // The operation has taken effect, so it can no longer fail.
        let _ = interceptor(&Event::After(self.file), self.new_path.as_deref());
    }
}
