//! A seccomp filter that hands `sync` and `syncfs` to a listener; see seccomp_unotify(2).
//!
//! The filter works on system calls, so it also covers statically linked programs. Child processes
//! inherit it. It allows every other call.

pub(super) use supported::{Call, Listener};

/// The result of waiting for a call.
pub(super) enum Event {
    /// A thread waits in `sync` or `syncfs`.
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
    use seccompy::{FilterWithListenerFlags, ReceiveNotificationError, SeccompNotif, SetFilterError};

    use super::Event;

    /// The offsets of the system call number and the architecture in `struct seccomp_data`.
    const NUMBER_OFFSET: u32 = 0;
    const ARCHITECTURE_OFFSET: u32 = 4;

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
        pub(in crate::host) fn install() -> Result<Listener, String> {
            let install = |is_interruptible: bool| {
                // Without `spec_allow`, some kernels slow the node down with Spectre mitigations.
                let flags = FilterWithListenerFlags {
                    spec_allow: true,
                    ignore_non_fatal_signals: !is_interruptible,
                    ..FilterWithListenerFlags::default()
                };
                let descriptor = seccompy::set_filter_with_listener(flags, &program())?;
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

    /// Returns the BPF program of the filter. A jump skips the given number of instructions.
    fn program() -> Vec<sock_filter> {
        let instruction = |code: u32, k, jt, jf| sock_filter { code: code as u16, jt, jf, k };
        let load = |offset| instruction(BPF_LD | BPF_W | BPF_ABS, offset, 0, 0);
        let jump = |value, if_equal, otherwise| instruction(BPF_JMP | BPF_JEQ | BPF_K, value, if_equal, otherwise);
        let decide = |action| instruction(BPF_RET | BPF_K, action, 0, 0);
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
        checks.chain([decide(libc::SECCOMP_RET_ALLOW)]).collect()
    }
}

/// A fallback with the same interface, for architectures that the `seccompy` crate does not
/// support.
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
mod supported {
    #[derive(Clone, Copy)]
    pub(in crate::host) enum Call {}

    impl Call {
        pub(in crate::host) fn thread(&self) -> u32 {
            match *self {}
        }

        pub(in crate::host) fn descriptor(&self) -> Option<i32> {
            match *self {}
        }
    }

    pub(in crate::host) struct Listener {
        pub(in crate::host) is_interruptible: bool,
    }

    impl Listener {
        pub(in crate::host) fn install() -> Result<Listener, String> {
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
