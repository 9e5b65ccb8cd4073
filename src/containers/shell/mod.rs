//! The shell of all containers, for their commands, probes and hooks, and for `exec`. It follows
//! busybox. What it can't simulate leaves a [gap](interior).
//!
//! A shell is a process of a [`sandbox::Sandbox`]: it runs until it waits, and the sandbox
//! wakes it. [`syntax`] reads a script, [`code`] turns it into steps that can be interrupted,
//! [`expand`] expands words, and [`tools`] has the commands that are no part of the shell. These
//! see a [`disk`], and ask the owner of the sandbox about the [`network`].
//! [`survey`] finds out what a script can do, without running it. A [`rehearsal`] runs a command
//! without a host. [`server`] says what a container answers, and [`memory`] limits its texts.

pub mod archive;
mod arithmetic;
pub mod code;
pub mod disk;
pub mod expand;
pub mod interior;
pub mod interpreter;
pub mod memory;
pub mod network;
mod pattern;
pub mod rehearsal;
pub mod sandbox;
pub mod server;
pub mod streams;
pub mod survey;
pub mod syntax;
pub mod tools;
