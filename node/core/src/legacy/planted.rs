//! The released form of a replica's planted bug.

#[cfg(feature = "planted-bugs")]
use super::bug::Bug;
use crate::planted as current;

/// The planted bug of a replica, if any. It is chosen at boot and copied to the components that
/// check it.
#[cfg(not(feature = "planted-bugs"))]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Planted;

/// The planted bug of a replica, if any. It is chosen at boot and copied to the components that
/// check it.
#[cfg(feature = "planted-bugs")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Planted(pub Option<Bug>);

impl Planted {
    /// No bug.
    #[cfg(not(feature = "planted-bugs"))]
    pub const NONE: Planted = Planted;

    /// No bug.
    #[cfg(feature = "planted-bugs")]
    pub const NONE: Planted = Planted(None);

    /// Returns the bug called `name`, or `None` if this build has no such bug.
    #[cfg(not(feature = "planted-bugs"))]
    #[inline]
    pub fn named(_name: &str) -> Option<Planted> {
        None
    }

    /// Returns the bug called `name`, or `None` if this build has no such bug.
    #[cfg(feature = "planted-bugs")]
    #[inline]
    pub fn named(name: &str) -> Option<Planted> {
        Bug::ALL.into_iter().find(|bug| bug.name() == name).map(|bug| Planted(Some(bug)))
    }
}

impl current::Planted {
    /// Returns the same bug as the frozen type, or no bug if that type lacks it.
    #[cfg(feature = "planted-bugs")]
    #[inline]
    pub fn frozen(self) -> Planted {
        Planted(self.bug.and_then(current::Bug::frozen))
    }

    /// Returns the same bug as the frozen type, or no bug if that type lacks it.
    #[cfg(not(feature = "planted-bugs"))]
    #[inline]
    pub fn frozen(self) -> Planted {
        Planted
    }
}

impl From<Planted> for current::Planted {
    #[cfg(feature = "planted-bugs")]
    #[inline]
    fn from(Planted(bug): Planted) -> current::Planted {
        current::Planted { bug: bug.map(current::Bug::from) }
    }

    #[cfg(not(feature = "planted-bugs"))]
    #[inline]
    fn from(_: Planted) -> current::Planted {
        current::Planted::NONE
    }
}
