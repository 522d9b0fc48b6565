//! The seccomp filters of a node.
//!
//! One filter hands `sync`, `syncfs` and optionally changes of the user to a listener; see
//! seccomp_unotify(2). Another [skips the calls that need a second user](super::user_calls).
//!
//! The filters work on system calls, so they also cover statically linked programs. Child processes
//! inherit them. They allow every other call.

pub(crate) use supported::skip_calls_for_other_users;
pub(super) use supported::{Call, Listener};

/// The result of waiting for a call.
pub(super) enum Event {
    /// A thread waits in an intercepted call.
    Call(Call),
    /// A signal interrupted a call before the listener received it.
    Interrupted,
    /// No process uses the filter anymore.
    Closed,
}

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod supported {
    use std::io;
    use std::os::fd::{AsFd, AsRawFd, OwnedFd};

    use nix::errno::Errno;
    use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JMP, BPF_K, BPF_LD, BPF_RET, BPF_W, sock_filter};
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
    use seccompy::bpf::Architecture;
    use seccompy::{FilterFlags, FilterWithListenerFlags, ReceiveNotificationError, SeccompNotif, SetFilterError};

    use super::Event;

    /// The offsets of the system call number and the architecture in `struct seccomp_data`.
    const NUMBER_OFFSET: u32 = 0;
    const ARCHITECTURE_OFFSET: u32 = 4;
    /// The offset of the lower half of the first argument.
    const FIRST_ARGUMENT_OFFSET: u32 = 16;

    /// The calls that change the owner of a file or the groups of a process.
    const OWNER_CALLS: &[libc::c_long] = &[
        #[cfg(target_arch = "x86_64")]
        libc::SYS_chown,
        #[cfg(target_arch = "x86_64")]
        libc::SYS_lchown,
        libc::SYS_fchown,
        libc::SYS_fchownat,
        libc::SYS_setgroups,
        libc::SYS_setgid,
        libc::SYS_setregid,
        libc::SYS_setresgid,
    ];
    /// The calls whose first argument is the new real user, or [`UNCHANGED_ID`].
    const USER_CALLS: &[libc::c_long] = &[libc::SYS_setuid, libc::SYS_setreuid, libc::SYS_setresuid];
    const UNCHANGED_ID: u32 = u32::MAX;

    /// The system call numbers of one architecture.
    struct Abi {
        architecture: u32,
        sync: u32,
        syncfs: u32,
    }

    const ABIS: [Abi; 3] = [
        Abi {
            architecture: Architecture::compile_time_arch() as u32,
            sync: libc::SYS_sync as u32,
            syncfs: libc::SYS_syncfs as u32,
        },
        // 32-bit x86 and 32-bit Arm programs can run on the 64-bit kernels.
        Abi { architecture: 0x4000_0003, sync: 36, syncfs: 344 },
        Abi { architecture: 0x4000_0028, sync: 36, syncfs: 373 },
    ];

    /// An intercepted call. Its thread waits until [`Listener::finish`].
    #[derive(Clone, Copy)]
    pub(in crate::host) struct Call(SeccompNotif);

    impl Call {
        pub(in crate::host) fn thread(&self) -> u32 {
            self.0.pid
        }

        /// Returns the requested user, if the call changes the user.
        pub(in crate::host) fn user(&self) -> Option<u32> {
            let data = self.0.data;
            (data.arch == ABIS[0].architecture && USER_CALLS.contains(&data.nr.into())).then_some(data.args[0] as u32)
        }

        /// Returns the argument of `syncfs`, or `None` if the call is `sync`.
        pub(in crate::host) fn descriptor(&self) -> Option<i32> {
            let data = self.0.data;
            let is_syncfs = ABIS.iter().any(|abi| abi.architecture == data.arch && abi.syncfs == data.nr as u32);
            is_syncfs.then_some(data.args[0] as i32)
        }
    }

    /// The receiving end of a filter.
    pub(in crate::host) struct Listener {
        descriptor: OwnedFd,
        /// Whether a signal can interrupt a call that was already received, as before Linux 5.19.
        pub(in crate::host) is_interruptible: bool,
    }

    impl Listener {
        /// Installs the filter in the calling thread only. The error is the reason for a refusal.
        pub(in crate::host) fn install(includes_users: bool) -> Result<Listener, String> {
            let install = |is_interruptible: bool| {
                // Without `spec_allow`, some kernels slow the node down with Spectre mitigations.
                let flags = FilterWithListenerFlags {
                    spec_allow: true,
                    ignore_non_fatal_signals: !is_interruptible,
                    ..FilterWithListenerFlags::default()
                };
                let descriptor = seccompy::set_filter_with_listener(flags, &program(includes_users))?;
                Ok(Listener { descriptor, is_interruptible })
            };
            install(false).or_else(|_| install(true)).map_err(|error| match error {
                SetFilterError::ListenerAlreadySet => {
                    "another program, such as a container runtime, already uses seccomp user notification".to_owned()
                }
                SetFilterError::Unknown(code) => format!("the seccomp system call failed: {}", Errno::from_raw(code)),
                error => format!("the kernel refused a seccomp filter: {error}"),
            })
        }

        /// Waits for the next event. Older kernels never report [`Event::Closed`].
        ///
        /// This blocks in the receive call itself, because `poll` does not report interrupted calls.
        pub(in crate::host) fn next(&self) -> io::Result<Event> {
            loop {
                return match seccompy::receive_notification(self.descriptor.as_raw_fd()) {
                    Ok(notification) => Ok(Event::Call(Call(notification))),
                    Err(ReceiveNotificationError::Interrupted) if self.is_closed() => Ok(Event::Closed),
                    Err(ReceiveNotificationError::Interrupted) => Ok(Event::Interrupted),
                    Err(ReceiveNotificationError::Unknown(libc::EINTR)) => continue,
                    Err(ReceiveNotificationError::Unknown(code)) => Err(io::Error::from_raw_os_error(code)),
                };
            }
        }

        /// Returns true if the thread still waits for the result of the call.
        pub(in crate::host) fn is_pending(&self, call: Call) -> bool {
            seccompy::check_validity(self.descriptor.as_raw_fd(), &call.0).unwrap_or(true)
        }

        /// Makes the call return `result`. Returns false if the thread no longer waits for it.
        pub(in crate::host) fn finish(&self, call: Call, result: Result<(), Errno>) -> bool {
            let response = match result {
                Ok(()) => seccompy::return_syscall(call.0, 0),
                Err(errno) => seccompy::fail_syscall(call.0, errno as u16),
            };
            seccompy::send_response(self.descriptor.as_raw_fd(), response).is_ok()
        }

        fn is_closed(&self) -> bool {
            let mut descriptors = [PollFd::new(self.descriptor.as_fd(), PollFlags::POLLIN)];
            poll(&mut descriptors, PollTimeout::ZERO).is_ok()
                && descriptors[0].revents().is_some_and(|events| events.contains(PollFlags::POLLHUP))
        }
    }

    /// Makes changes of owners and groups succeed without an effect, in the calling thread only. The thread
    /// must already be inside its image.
    pub(crate) fn skip_calls_for_other_users(is_root: bool) {
        // The error number 0 means success.
        let skip = decide(libc::SECCOMP_RET_ERRNO);
        let mut program = on_calls(OWNER_CALLS, &[skip]);
        program.extend(match is_root {
            // A change of the real user is left to the listener.
            true => on_calls(USER_CALLS, &[load(FIRST_ARGUMENT_OFFSET), jump(UNCHANGED_ID, 0, 1), skip]),
            // `chroot --userspec USER /` is one of the ways to leave root.
            false => on_calls(&[libc::SYS_chroot], &[skip]),
        });
        program.push(decide(libc::SECCOMP_RET_ALLOW));

        // Without the filter, only a program that makes these calls fails, and it says why.
        let _ = seccompy::set_filter(FilterFlags { spec_allow: true, ..FilterFlags::default() }, &program);
    }

    /// Returns the BPF program of the listener's filter.
    fn program(includes_users: bool) -> Vec<sock_filter> {
        let checks = ABIS.iter().flat_map(|abi| {
            [
                load(ARCHITECTURE_OFFSET),
                jump(abi.architecture, 0, 4),
                load(NUMBER_OFFSET),
                jump(abi.sync, 1, 0),
                jump(abi.syncfs, 0, 1),
                decide(libc::SECCOMP_RET_USER_NOTIF),
            ]
        });
        let users = on_calls(if includes_users { USER_CALLS } else { &[] }, &[decide(libc::SECCOMP_RET_USER_NOTIF)]);
        checks.chain(users).chain([decide(libc::SECCOMP_RET_ALLOW)]).collect()
    }

    /// Returns instructions that execute `body` for some calls of the native architecture.
    fn on_calls(numbers: &[libc::c_long], body: &[sock_filter]) -> Vec<sock_filter> {
        let length = body.len() as u8;
        let check = |&number: &libc::c_long| {
            let architecture = [load(ARCHITECTURE_OFFSET), jump(ABIS[0].architecture, 0, length + 2)];
            [&architecture, &[load(NUMBER_OFFSET), jump(number as u32, 0, length)], body].concat()
        };
        numbers.iter().flat_map(check).collect()
    }

    fn load(offset: u32) -> sock_filter {
        sock_filter { code: (BPF_LD | BPF_W | BPF_ABS) as u16, jt: 0, jf: 0, k: offset }
    }

    /// Compares the loaded value, and skips the given number of instructions.
    fn jump(value: u32, if_equal: u8, otherwise: u8) -> sock_filter {
        sock_filter { code: (BPF_JMP | BPF_JEQ | BPF_K) as u16, jt: if_equal, jf: otherwise, k: value }
    }

    fn decide(action: u32) -> sock_filter {
        sock_filter { code: (BPF_RET | BPF_K) as u16, jt: 0, jf: 0, k: action }
    }
}

/// A fallback with the same interface, for architectures that the `seccompy` crate does not
/// support.
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
mod supported {
    #[derive(Clone, Copy)]
    pub(in crate::host) enum Call {}

    impl Call {
        pub(in crate::host) fn user(&self) -> Option<u32> {
            match *self {}
        }

        pub(in crate::host) fn thread(&self) -> u32 {
            match *self {}
        }

        pub(in crate::host) fn descriptor(&self) -> Option<i32> {
            match *self {}
        }
    }

    pub(crate) fn skip_calls_for_other_users(_: bool) {}

    pub(in crate::host) struct Listener {
        pub(in crate::host) is_interruptible: bool,
    }

    impl Listener {
        pub(in crate::host) fn install(_: bool) -> Result<Listener, String> {
            Err("Hearsay intercepts system calls only on x86-64 and AArch64".to_owned())
        }

        pub(in crate::host) fn next(&self) -> std::io::Result<super::Event> {
            Ok(super::Event::Closed)
        }

        pub(in crate::host) fn is_pending(&self, call: Call) -> bool {
            match call {}
        }

        pub(in crate::host) fn finish(&self, call: Call, _: Result<(), nix::errno::Errno>) -> bool {
            match call {}
        }
    }
}
