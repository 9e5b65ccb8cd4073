//! Makes `-h` fit one screen. `--help` stays complete.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, Command};
use clustersim_base::Order;
use clustersim_whatif::output::table::wrapped;

const MOST_LINES: usize = 40;
const WIDTH: usize = 100;
/// The column at which the description of an option begins, and that of a verb.
const OPTION_COLUMN: usize = 28;
const VERB_COLUMN: usize = 15;

/// `None` unless `answer` is the text of `-h`, and too long.
pub fn shortened(answer: &clap::Error, mut program: Command, words: &[OsString]) -> Option<String> {
    let is_asked = answer.kind() == ErrorKind::DisplayHelp && words.iter().any(|word| word == "-h");
    if !is_asked || answer.render().to_string().lines().count() <= MOST_LINES {
        return None;
    }
    program.build();
    let mut command = &program;
    for word in words.iter().skip(1).take_while(|word| *word != "-h") {
        command = command.find_subcommand(word).unwrap_or(command);
    }
    Some(text(command))
}

fn text(command: &Command) -> String {
    let mut lines = wrapped(&command.get_about().unwrap_or_default().to_string(), WIDTH, 0);
    lines.push(String::new());
    lines.extend(command.clone().render_usage().to_string().lines().map(str::to_owned));
    lines.push(String::new());
    for verb in command.get_subcommands().filter(|verb| !verb.is_hide_set() && verb.get_name() != "help") {
        lines.extend(verb.get_subcommand_help_heading().map(|heading| format!("{heading}:")));
        lines.extend(entry(verb.get_name(), &verb.get_about().unwrap_or_default().to_string(), VERB_COLUMN));
    }
    let is_listed = |it: &&Arg| !it.is_hide_set() && !["help", "version"].contains(&it.get_id().as_str());
    let mut options = Vec::from_iter(command.get_arguments().filter(is_listed));
    // `--context` stands for the first argument.
    options.order_by_key(|it| (!it.is_positional(), it.get_id() != "context"));
    let mut left = &options[..];
    while let [option, others @ ..] = left {
        let short = option.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
        let own = entry(&format!("{short}{option}"), &option.get_help().unwrap_or_default().to_string(), OPTION_COLUMN);
        if lines.len() + own.len() + ending(command, others).len() > MOST_LINES {
            break;
        }
        lines.extend(own);
        left = others;
    }
    lines.extend(ending(command, left));
    lines.join("\n") + "\n"
}

/// A name with the first sentence of its help.
fn entry(name: &str, help: &str, column: usize) -> Vec<String> {
    let mut sentence = help.split(". ").next().unwrap_or_default();
    if let Some((first, _)) = sentence.split_once(": ")
        && sentence.len() > WIDTH - column
        && !first.starts_with("With ")
    {
        sentence = first;
    }
    let mut margin = format!("  {name}");
    let mut lines = Vec::new();
    if margin.len() >= column {
        lines.push(std::mem::take(&mut margin));
    }
    for text in wrapped(sentence, WIDTH - column, 0) {
        lines.push(format!("{:column$}{text}", std::mem::take(&mut margin)));
    }
    lines
}

/// The last lines, with the names of the options that have no room.
fn ending(command: &Command, left: &[&Arg]) -> Vec<String> {
    let names: String = left.iter().filter_map(|it| it.get_long()).map(|name| format!(" --{name}")).collect();
    let more = if names.is_empty() { names } else { format!(", and:{names}") };
    let text = format!("{} --help has details and examples{more}", command.get_bin_name().unwrap_or("sim"));
    // The list of verbs leaves no room for an empty line.
    let gap = if command.has_subcommands() { Vec::new() } else { vec![String::new()] };
    [gap, wrapped(&text, WIDTH, 2)].concat()
}
