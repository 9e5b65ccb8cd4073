//! A small shell and the tools that scripts call, for containers whose behaviour is given as a
//! command. It simulates what a script does in time: waits, exit codes, traps, files and memory.
//!
//! A shell is a process of a [`sandbox::Sandbox`]: it runs until it waits, and the sandbox
//! wakes it. [`syntax`] reads a script, [`code`] turns it into steps that can be interrupted,
//! [`expand`] expands words, and [`tools`] has the commands that are no part of the shell.
//! [`survey`] finds out what a script can do, without running it. In a container whose files
//! are known ([`interior`]), further tools report them. A [`rehearsal`] runs a command without a
//! host, and a [`console`] those of a user.

pub mod code;
pub mod console;
pub mod expand;
pub mod interior;
pub mod interpreter;
pub mod network;
pub mod rehearsal;
pub mod sandbox;
pub mod streams;
pub mod survey;
pub mod syntax;
pub mod tools;
pub(crate) mod utilities;
