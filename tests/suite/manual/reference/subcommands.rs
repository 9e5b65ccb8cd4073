//! The pages of the subcommands, and that of the options which they share.

use std::collections::BTreeMap;

use clap::{Arg, Command};

use super::{Pages, escaped, indented, item, require_folder};
use crate::manual::anchor;

/// The options that this many subcommands describe in the same words have one entry for all.
const SHARED_BY: usize = 3;
const SHARED_PAGE: &str = "shared-options.md";

/// The subcommands of each shared option, by its title and its text.
type Shared = BTreeMap<(String, String), Vec<String>>;

/// The title and the text of an option.
fn option(argument: &Arg) -> (String, String) {
    let short = argument.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let mut text = argument.get_long_help().or(argument.get_help()).unwrap_or_default().to_string();
    if !text.ends_with(['.', '?']) {
        text.push('.');
    }
    if argument.get_action().takes_values() {
        for value in argument.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
            let meaning = value.get_help().map(|help| format!(": {help}")).unwrap_or_default();
            text += &format!("\n- `{}`{meaning}", value.get_name());
        }
        if let [default] = argument.get_default_values()
            && !argument.is_hide_default_value_set()
        {
            text += &format!("\n\nThe default is `{}`.", default.display());
        }
    }
    (format!("`{short}{argument}`"), text)
}

/// If an option has several common meanings, only the commonest is shared.
fn shared_options(program: &Command) -> Shared {
    let mut all = Shared::new();
    for command in visible_subcommands(program) {
        for argument in command.get_arguments().filter(|it| is_listed(it) && !it.is_positional()) {
            all.entry(option(argument)).or_default().push(command.get_name().to_owned());
        }
    }
    let mut shared = Shared::new();
    for (entry, users) in all.iter().filter(|(_, users)| users.len() >= SHARED_BY) {
        let rivals = all.iter().filter(|(other, _)| other.0 == entry.0);
        if rivals.max_by_key(|(_, users)| users.len()).is_some_and(|(commonest, _)| commonest == entry) {
            shared.insert(entry.clone(), users.clone());
        }
    }
    shared
}

fn shared_page(shared: &Shared) -> String {
    let mut text =
        "# Shared options\n\nThese options mean the same in each subcommand that is named below them.\n".to_owned();
    for ((title, meaning), users) in shared {
        let links = Vec::from_iter(users.iter().map(|name| format!("[`{name}`]({name}.md)"))).join(", ");
        text += &format!("\n## {title}\n\n{}\n\nSubcommands: {links}.\n", escaped(meaning));
    }
    text
}

fn is_listed(argument: &Arg) -> bool {
    !argument.is_hide_set() && argument.get_id() != "help"
}

fn visible_subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

/// `marks` begin its heading. Examples are indented, so that they are not run as those of a guide.
fn subcommand(command: &Command, marks: &str, shared: &Shared) -> String {
    let mut about = command.get_long_about().or(command.get_about()).unwrap_or_default().to_string();
    // clap removes the full stop of a single paragraph.
    if !about.ends_with('.') {
        about.push('.');
    }
    let usage = indented(&command.clone().render_usage().to_string(), "    ");
    let mut text = format!("{marks} {}\n\n{}\n\n{usage}\n", command.get_bin_name().unwrap(), escaped(&about));
    let is_inner = marks != "#";
    let mut sections: Vec<(&str, String)> = Vec::new();
    for argument in command.get_arguments().filter(|it| is_listed(it) && !(is_inner && it.is_global_set())) {
        let own = option(argument);
        let entry = match shared.contains_key(&own) {
            true => format!("- [{}]({SHARED_PAGE}#{})\n\n", own.0, anchor(&own.0)),
            false => item(&own.0, &own.1),
        };
        let heading = argument.get_help_heading().unwrap_or("Arguments and options");
        match sections.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, options)) => *options += &entry,
            None => sections.push((heading, entry)),
        }
    }
    // The long help of `sim new` repeats the examples of the scenario's fields.
    let long_notes = command.get_after_long_help().filter(|_| command.get_name() != "new");
    if let Some(notes) = long_notes.or(command.get_after_help()) {
        let notes = notes.to_string();
        let heading = if notes.contains("Exit status") { "Exit statuses and examples" } else { "Examples" };
        sections.push((heading, indented(&notes, "    ") + "\n"));
    }
    for (heading, body) in sections {
        if !is_inner {
            text += &format!("## {heading}\n\n");
        }
        text += &body;
    }
    for inner in visible_subcommands(command) {
        text += &subcommand(inner, "##", shared);
    }
    text
}

#[test]
fn each_subcommand_has_a_page() {
    let mut program = clustersim_cli::command().term_width(120);
    program.build();
    let mut index = "# Subcommands\n\nEach page has the text of `sim NAME --help`, except for the example scenario of \
         `sim new --help`.\n[What all subcommands share](../commands.md) describes inputs, names and exit statuses.\n"
        .to_owned();
    let shared = shared_options(&program);
    index += &format!("The [shared options]({SHARED_PAGE}) mean the same in several of them.\n");
    let mut pages = Pages::from([(SHARED_PAGE.to_owned(), shared_page(&shared))]);
    for command in visible_subcommands(&program) {
        let name = command.get_name();
        index.extend(command.get_subcommand_help_heading().map(|heading| format!("\n## {heading}\n\n")));
        index += &format!("- [`sim {name}`]({name}.md): {}.\n", escaped(&command.get_about().unwrap().to_string()));
        pages.insert(format!("{name}.md"), subcommand(command, "#", &shared));
    }
    pages.insert("README.md".to_owned(), index);
    require_folder("docs/reference/subcommands", &pages);
}
