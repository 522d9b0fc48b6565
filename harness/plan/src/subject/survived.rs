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
            Survived::WipeBeforeRepair => "wipe-before-repair",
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
            Survived::WipeBeforeRepair | Survived::Retire | Survived::LastingPartition => 3,
        }
    }

    pub(super) fn applies_to(self, subject: &Subject) -> bool {
        self.is_declared_by(subject) && subject.nodes >= self.nodes_min()
    }

    pub(super) fn is_declared_by(self, subject: &Subject) -> bool {
        let listed = &subject.levels.behavior.survives;
        listed.contains(&self) || (self == Survived::Wipe && listed.contains(&Survived::WipeBeforeRepair))
    }
}

impl Subject {
    /// Returns whether the promises hold if a node loses its disk before the other replicas have caught up.
    pub(crate) fn survives_wipe_before_repair(&self) -> bool {
        Survived::WipeBeforeRepair.is_declared_by(self)
    }
}
