//! The command line: verbs, flags, exit statuses and progress bars, with one file per verb. Raw
//! arguments become typed ones here. No other module knows about the terminal.
//!
//! Exit status: 0 all checks passed; 1 the cluster did not do what was expected; 2 the input or the
//! command line is wrong; 3 the environment lacks something, such as a writable output folder;
//! 4 the answer is unsure.

// First, so that their macros apply to the other modules.
#[macro_use]
mod terminal;
#[macro_use]
mod errors;

mod advise;
mod bench;
mod build;
mod check;
mod compare;
mod completions;
mod compose;
mod crash;
mod ctl;
mod describe;
mod exact;
mod explain;
mod files;
mod get;
mod graph;
mod help;
mod import;
mod input;
mod instant;
mod interrupt;
mod list;
mod manual;
mod memory;
mod merge;
mod minimize;
mod new;
mod operator;
mod oracle;
mod plain;
mod plan;
mod policy;
mod real;
mod regress;
mod report;
mod run;
mod run_progress;
pub mod schema;
mod serve;
mod shake;
mod sweep;
mod view;
mod whatif;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Command, CommandFactory, FromArgMatches, Parser, Subcommand};
use errors::print_errors;
use terminal::{print_coloured, print_data, print_json, print_out};

/// The result of a verb, which decides the exit status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    Held,
    /// An expectation or an invariant did not hold.
    Failed,
    BadInput,
    /// The environment lacks something: memory, a writable folder, a container runtime.
    Lacking,
    /// The answer depends on something that is not known.
    Unsure,
    /// A report has panicked. The other results were written.
    Bug,
    /// The command of `sim serve` has failed with this status.
    OfCommand(u8),
}

impl From<Outcome> for ExitCode {
    fn from(outcome: Outcome) -> ExitCode {
        ExitCode::from(match outcome {
            Outcome::Held => 0,
            Outcome::Failed => 1,
            Outcome::BadInput => 2,
            Outcome::Lacking => 3,
            Outcome::Unsure => 4,
            Outcome::Bug => 101,
            Outcome::OfCommand(status) => status,
        })
    }
}

/// The end of `sim run --help`.
const RUN_HELP: &str = "\
Exit status: 0 all expectations and invariants passed; 1 some failed; 2 the scenario or the command line is wrong; \
3 the folder can't be written, or the machine lacks memory; 4 plain manifests have workloads that are not simulated.

Examples:
  sim run node-failure
  sim run node-failure --seed 7 --set 'traffic[0].rate=50/s' --out again
  sim run node-failure --advise
  sim run my.yaml --no-output --json
  sim run k8s/ --nodes 5 --lose node/worker-1@3m
  helm template . | sim run -
  sim run compose.yaml --kill db@30s
  sim run jobs.csv --nodes 50 -- python3 policy.py

To write your own scenario: sim new --help";

/// Simulates a whole Kubernetes cluster, to show what it does when something fails or changes.
///
/// The same scenario and seed always give the same run, byte for byte.
#[derive(Parser)]
#[command(
    name = "sim",
    version,
    arg_required_else_help = true,
    after_help = "\
Exit status: 0 all checks passed; 1 the cluster did not do what was expected; 2 the input or the command line is wrong; \
3 the environment lacks something, such as memory or a writable folder; 4 the answer is unsure (sim whatif), or \
some workloads are not simulated (sim run).

Start with one of these. Each subcommand has its own help: sim run --help
  sim run node-failure          a shipped scenario; sim list has all
  sim new my-cluster            writes a commented scenario; sim schema explains its fields
  sim serve --docker --nodes 3  a cluster for your kubectl, docker or controller
  sim whatif --context NAME     how fragile is my cluster, and what do I fix first?"
)]
struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

/// The verbs. The doc comments of their types are their help. In `sim --help`, a heading applies
/// to all verbs up to the next heading.
#[derive(Subcommand)]
enum Verb {
    #[command(subcommand_help_heading = "Simulate")]
    Run(run::Run),
    Whatif(Box<whatif::Whatif>),
    Plan(plan::Plan),
    Build(build::Build),

    #[command(subcommand_help_heading = "Use real clients")]
    Serve(serve::Serve),
    Ctl(ctl::Ctl),
    Shake(shake::Shake),
    #[command(hide = true)]
    Trial(shake::Trial),

    #[command(subcommand_help_heading = "Write scenarios")]
    List(list::List),
    New(new::New),
    Import(import::Import),
    Graph(graph::Graph),
    Check(check::Check),
    Schema(schema::Schema),

    #[command(subcommand_help_heading = "Inspect a run")]
    View(view::View),
    Explain(explain::Explain),
    Get(get::Get),
    Describe(describe::Describe),
    Report(report::Report),

    #[command(subcommand_help_heading = "Work with many runs")]
    Sweep(sweep::Sweep),
    Merge(merge::Merge),
    Minimize(minimize::Minimize),
    Regress(regress::Regress),
    Compare(compare::Compare),

    #[command(subcommand_help_heading = "Measure on this machine")]
    Validate(real::Validate),
    Calibrate(real::Calibrate),
    Bench(bench::Bench),
    #[command(hide = true)]
    Real(real::Real),
    #[command(hide = true)]
    Replay(real::Replay),
    #[command(hide = true)]
    Role(real::Role),
    #[command(hide = true)]
    Payload(real::Payload),

    #[command(subcommand_help_heading = "Other")]
    Completions(completions::Completions),
    #[command(hide = true)]
    Oracle(oracle::Oracle),
    #[command(hide = true)]
    Manual(manual::Manual),
}

/// Puts the headings of [`Verb`] into the help, since clap lists all verbs under one heading.
fn with_headings(command: Command) -> Command {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let mut verbs = format!("\n{}", command.clone().help_template("{subcommands}").render_help().ansi());
    for verb in command.get_subcommands() {
        if let Some(heading) = verb.get_subcommand_help_heading() {
            let line = format!("\n  {literal}{}{literal:#}", verb.get_name());
            verbs = verbs.replacen(&line, &format!("\n\n{header}{heading}:{header:#}{line}"), 1);
        }
    }
    let options = format!("{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}{verbs}\n{options}"))
}

/// Runs the verb of the command line.
#[expect(clippy::disallowed_methods, reason = "the program's own command line")]
pub fn main() -> ExitCode {
    let words: Vec<OsString> = std::env::args_os().collect();
    crash::explain_panics(words.get(1..).unwrap_or_default());
    clustersim_manifest::inputs::track();
    let outcome = match run(&words) {
        Outcome::BadInput if memory::has_refused_trace() => Outcome::Lacking,
        outcome => outcome,
    };
    // The words after `--` belong to another program.
    if words.iter().take_while(|word| *word != "--").any(|word| word == "--json") {
        errors::conclude_json();
    }
    outcome.into()
}

/// The grammar of the command line, with which a command can be checked without running it.
pub fn command() -> Command {
    with_headings(Arguments::command())
}

fn run(words: &[OsString]) -> Outcome {
    // Each container of a real run starts here, and would spend most of its start on the grammar.
    if matches!(words, [_, verb] if verb == "payload") {
        return real::Payload::default().run();
    }
    // Laying out the headings takes longer than most commands, and only the help needs them.
    let matches = Arguments::command().try_get_matches_from(words).or_else(|_| command().try_get_matches_from(words));
    let (arguments, matches) = match matches.and_then(|it| Ok((Arguments::from_arg_matches(&it)?, it))) {
        Ok(parsed) => parsed,
        Err(error) => {
            // `--help` and `--version` are errors for clap, but have status 0.
            if let Some(text) = help::shortened(&error, Arguments::command(), words) {
                print_out(&text);
                return Outcome::Held;
            }
            // If the terminal is gone, a second error can't be shown either.
            let _ = error.print();
            if !error.use_stderr() {
                return Outcome::Held;
            }
            let text = error.render().to_string();
            errors::note_message(text.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default());
            return Outcome::BadInput;
        }
    };
    let is_forced = matches.subcommand().is_some_and(|(_, verb)| matches!(verb.try_get_one("force"), Ok(Some(true))));
    if !is_forced {
        clustersim_scenario::memory::guard_with(memory::guard_trace);
    }
    match arguments.verb {
        Verb::Run(verb) => verb.run(),
        Verb::Serve(verb) => verb.run(),
        Verb::Ctl(verb) => verb.run(),
        Verb::Shake(verb) => verb.run(),
        Verb::Trial(verb) => verb.run(),
        Verb::Import(verb) => verb.run(),
        Verb::Whatif(verb) => verb.run(&matches, words),
        Verb::Sweep(verb) => verb.run(),
        Verb::Merge(verb) => verb.run(),
        Verb::Minimize(verb) => verb.run(),
        Verb::Regress(verb) => verb.run(),
        Verb::Compare(verb) => verb.run(),
        Verb::Graph(verb) => verb.run(),
        Verb::Check(verb) => verb.run(),
        Verb::List(verb) => verb.run(),
        Verb::New(verb) => verb.run(),
        Verb::View(verb) => verb.run(),
        Verb::Explain(verb) => verb.run(),
        Verb::Get(verb) => verb.run(),
        Verb::Describe(verb) => verb.run(),
        Verb::Report(verb) => verb.run(),
        Verb::Real(verb) => verb.run(),
        Verb::Validate(verb) => verb.run(),
        Verb::Calibrate(verb) => verb.run(),
        Verb::Replay(verb) => verb.run(),
        Verb::Role(verb) => verb.run(),
        Verb::Payload(verb) => verb.run(),
        Verb::Bench(verb) => verb.run(),
        Verb::Plan(verb) => verb.run(),
        Verb::Build(verb) => verb.run(),
        Verb::Oracle(verb) => verb.run(),
        Verb::Schema(verb) => verb.run(),
        Verb::Completions(verb) => verb.run::<Arguments>(),
        Verb::Manual(verb) => verb.run(Arguments::command()),
    }
}

/// Parses a seed.
fn whole(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("a seed is a whole number from 0 to {}", u64::MAX))
}

/// Prints kubectl's output and errors. `is_data`: the output is YAML or raw values.
fn print(printed: &clustersim_report::kubectl::Printed, is_data: bool) -> Outcome {
    if is_data {
        print_data(&printed.stdout)
    } else {
        print_out(&printed.stdout)
    }
    eprint!("{}", printed.stderr);
    if printed.status != 0 {
        errors::note_message(printed.stderr.trim_end());
    }
    if printed.status == 0 { Outcome::Held } else { Outcome::Failed }
}

/// Prints why results were not written, if they were not. `Ok` may hold an error in the input that
/// was found while they were written.
fn saved(
    written: Result<Option<clustersim_scenario::InputError>, clustersim_report::ReportError>,
) -> Result<(), Outcome> {
    match written {
        Ok(None) => Ok(()),
        Ok(Some(error)) => Err(print_errors(&[error])),
        Err(error) => Err(unwritten(error)),
    }
}

/// Prints why a file was not written.
fn unwritten(error: clustersim_report::ReportError) -> Outcome {
    fail!("{error}");
    if error.is_bug() { Outcome::Bug } else { Outcome::Lacking }
}

/// Prints an error of the environment.
fn lacking(error: impl std::fmt::Display) -> Outcome {
    fail!("{error}");
    Outcome::Lacking
}
