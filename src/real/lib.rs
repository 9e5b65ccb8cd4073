//! The host for real runs. Every actor of a plan is an operating-system process on this machine,
//! and the clock is the wall clock.
//!
//! - [`supervisor`] starts one process per actor, injects the faults and collects the facts. The
//!   processes run `sim` with a hidden verb.
//! - [`role`] is the main function of such a process. It uses the same engine as a simulated run,
//!   but with one actor and with [`live::LiveHost`] as the host.
//! - [`transport`] connects the processes by TCP on loopback. It sends frames that
//!   [`wire::codec`](clustersim_protocol::wire::codec) encodes, accepts only peers that know the run's token, and
//!   gives the actors the same inputs as the simulator.
//! - [`disk`] is a write-ahead log with real syncs.
//! - [`runtime::Runtime`] runs the containers. [`process`] makes each container a process group
//!   that runs the [`payload`]. [`docker`] uses Docker containers.
//!
//! | simulated | here |
//! | --- | --- |
//! | process killed | SIGKILL; the kernel resets its connections |
//! | machine loses power | its links are cut, then its processes and containers receive SIGKILL |
//! | machine or process frozen | SIGSTOP; the transport also cuts the links of a machine, because a frozen kernel would not answer |
//! | partition | made by the kernel ([`network`]) or by the transport, which delays all data and dials until the partition ends |
//! | slow link | made by netem or by the transport, which delays a lost message until TCP would send it again |
//! | slow or stalled disk | each sync takes longer, or none ends; during a stall, the container runtime receives no requests that write |
//! | container runtime paused | the supervisor holds back the requests of the kubelet and the runtime's events |
//! | containers crash | the payload is ordered to exit with the code, or to use up its memory |
//!
//! Each process keeps a [`journal`]. It contains every input from outside, with its time, written
//! before the actor sees it, and a digest of each effect. [`replay`] gives the inputs to the actor
//! again and requires the same effects.
//!
//! No process of a run outlives the supervisor. Each child process exits when its standard input
//! closes. It also asks the kernel for SIGKILL when its parent ends, which works even while it is
//! stopped. For payloads in Docker, Docker closes the standard input. Only Docker containers of
//! other images keep running, until the next run or `sim validate --clean` removes them.
//!
//! All processes listen on addresses in 127.0.0.0/8, in a separate block per run ([`addresses`]),
//! or in network namespaces that are not connected to any other network ([`network`]).
//!
//! Not supported: `"initial": "running"`, unreliable links, full and corrupted disks, slow
//! machines, clock drift and registry faults ([`supervisor::unsupported`] rejects these), and
//! network policies. The load balancer in front of the API servers checks a server when it
//! connects, not periodically, and skips servers that are cut off. Expectations are evaluated only
//! by the simulator.
//!
//! Invariant: an actor can distinguish this host from the simulator only by its clock.
//!
//! This crate is empty on systems other than Linux.

#![cfg(target_os = "linux")]

pub mod addresses;
pub mod arrival;
pub mod busy;
pub mod calibrate;
pub mod capacity;
pub mod cgroup;
pub mod children;
pub mod clock;
pub mod control;
pub mod disk;
pub mod docker;
mod effects;
pub mod folder;
pub mod frame;
mod http;
pub mod interrupt;
pub mod journal;
pub mod kubectl;
pub mod live;
pub mod merge;
pub mod network;
pub mod payload;
pub mod pod_payload;
pub mod process;
pub mod replay;
pub mod role;
pub mod runtime;
pub mod supervisor;
pub use clustersim_processes::threads;
pub mod transport;
