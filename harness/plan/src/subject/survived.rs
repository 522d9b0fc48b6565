//! The properties of the faults that a subject can list under `survives`.

use super::Subject;
use super::behavior::Survived;

impl Survived {
    /// The faults that are healed.
    pub(super) const ALL: [Survived; 6] = [
        Survived::Wipe,
        Survived::Restore,
        Survived::Join,
        Survived::Retire,
        Survived::Replace,
        Survived::AddressChange,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Survived::Wipe => "wipe",
            Survived::Restore => "restore",
            Survived::Join => "join",
            Survived::Retire => "retire",
            Survived::Replace => "replace",
            Survived::AddressChange => "address-change",
            Survived::LastingCrash => "lasting-crash",
            Survived::LastingPartition => "lasting-partition",
        }
    }

    /// A lost disk needs a second copy, and the faults after a retirement need two members.
    pub(super) fn nodes_min(self) -> u16 {
        match self {
            Survived::Join | Survived::AddressChange => 1,
            Survived::Wipe | Survived::Restore | Survived::Replace | Survived::LastingCrash => 2,
            Survived::Retire | Survived::LastingPartition => 3,
        }
    }

    pub(super) fn applies_to(self, subject: &Subject) -> bool {
        subject.levels.behavior.survives.contains(&self) && subject.nodes >= self.nodes_min()
    }
}
