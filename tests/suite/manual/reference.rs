//! Generates the reference of subcommands, scenario fields and findings from the code.
//! `UPDATE_GOLDENS=1` rewrites these pages.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use clap::{Arg, Command};
use clustersim_cli::schema::{Field, fields_at};
use clustersim_whatif::judge::Risk;
use serde_json::Value;

const NOTICE: &str = "<!-- The tests manual::reference generate this page from the code. Don't edit it. -->";

/// The texts of the pages of one folder, by their file names.
type Pages = BTreeMap<String, String>;

#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the pages")]
fn require_page(path: &Path, text: &str) {
    let text = format!("{NOTICE}\n\n{}\n", text.trim_end());
    if std::env::var_os("UPDATE_GOLDENS").is_some() {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    } else {
        assert!(fs::read_to_string(path).is_ok_and(|old| old == text), "{path:?} is stale: set UPDATE_GOLDENS=1");
    }
}

fn require_folder(folder: &str, pages: &Pages) {
    for (name, text) in pages {
        require_page(&Path::new(folder).join(name), text);
    }
    for file in fs::read_dir(folder).unwrap() {
        let name = file.unwrap().file_name();
        assert!(pages.contains_key(name.to_str().unwrap()), "remove {name:?} from {folder}");
    }
}

/// Escapes the characters that Markdown would interpret outside of backticks.
fn escaped(text: &str) -> String {
    let mut result = String::new();
    let mut is_code = false;
    for character in text.chars() {
        is_code ^= character == '`';
        if !is_code && matches!(character, '<' | '*' | '[' | '$') {
            result.push('\\');
        }
        result.push(character);
    }
    result
}

fn indented(text: &str, margin: &str) -> String {
    let mut result = String::new();
    for line in text.lines() {
        result += format!("{margin}{line}").trim_end();
        result.push('\n');
    }
    result
}

/// An item of a list, with its text in a paragraph of its own.
fn item(title: &str, text: &str) -> String {
    format!("- {title}\n\n{}\n", indented(&escaped(text), "  "))
}

fn option(argument: &Arg) -> String {
    let short = argument.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let mut text = argument.get_long_help().or(argument.get_help()).unwrap_or_default().to_string();
    if !text.ends_with('.') {
        text.push('.');
    }
    if argument.get_action().takes_values() {
        for value in argument.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
            let meaning = value.get_help().map(|help| format!(": {help}")).unwrap_or_default();
            text += &format!("\n- `{}`{meaning}", value.get_name());
        }
        if let [default] = argument.get_default_values() {
            text += &format!("\n\nThe default is `{}`.", default.display());
        }
    }
    item(&format!("`{short}{argument}`"), &text)
}

fn visible_subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

/// `marks` begin its heading. Examples are indented, so that they are not run as those of a guide.
fn subcommand(command: &Command, marks: &str) -> String {
    let about = command.get_long_about().or(command.get_about()).unwrap_or_default().to_string();
    let usage = indented(&command.clone().render_usage().to_string(), "    ");
    let mut text = format!("{marks} {}\n\n{}\n\n{usage}\n", command.get_bin_name().unwrap(), escaped(&about));
    let is_inner = marks != "#";
    let is_listed = |it: &&Arg| !it.is_hide_set() && it.get_id() != "help" && !(is_inner && it.is_global_set());
    let mut sections: Vec<(&str, String)> = Vec::new();
    for argument in command.get_arguments().filter(is_listed) {
        let heading = argument.get_help_heading().unwrap_or("Arguments and options");
        match sections.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, options)) => *options += &option(argument),
            None => sections.push((heading, option(argument))),
        }
    }
    if let Some(notes) = command.get_after_long_help().or(command.get_after_help()) {
        sections.push(("Exit statuses and examples", indented(&notes.to_string(), "    ") + "\n"));
    }
    for (heading, body) in sections {
        if !is_inner {
            text += &format!("## {heading}\n\n");
        }
        text += &body;
    }
    for inner in visible_subcommands(command) {
        text += &subcommand(inner, "##");
    }
    text
}

#[test]
fn each_subcommand_has_a_page() {
    let mut program = clustersim_cli::command().term_width(120);
    program.build();
    let mut index =
        "# Subcommands\n\nEach page has the text of `sim NAME --help`. [What all subcommands share](../commands.md) \
                     describes inputs, names and exit statuses.\n"
            .to_owned();
    let mut pages = Pages::new();
    for command in visible_subcommands(&program) {
        let name = command.get_name();
        index.extend(command.get_subcommand_help_heading().map(|heading| format!("\n## {heading}\n\n")));
        index += &format!("- [`sim {name}`]({name}.md): {}.\n", escaped(&command.get_about().unwrap().to_string()));
        pages.insert(format!("{name}.md"), subcommand(command, "#"));
    }
    pages.insert("README.md".to_owned(), index);
    require_folder("docs/reference/subcommands", &pages);
}

/// Writes the sections about scenario fields. Objects with the same fields share one section.
struct FieldWriter {
    schema: Value,
    /// The fields of each section so far, with the link to it.
    described: Vec<(Vec<Field>, String)>,
}

impl FieldWriter {
    /// The list of the fields at `path`, followed by the sections about those that have fields.
    fn section(&mut self, path: &[&str]) -> String {
        let mut list = String::new();
        let mut sections = String::new();
        for field in fields_at(&self.schema, path).unwrap() {
            let inner_path = [path, &[&field.name]].concat();
            let inner = fields_at(&self.schema, &inner_path).unwrap_or_default();
            let mut title = field_title(&field);
            if let Some((_, link)) = self.described.iter().find(|(fields, _)| *fields == inner) {
                title += &format!(", like {link}");
            } else if !inner.is_empty() {
                let name = inner_path.join(".");
                let link = format!("[`{name}`]({}.md#{})", path[0], inner_path.concat().to_lowercase());
                title += &format!(", see {link}");
                self.described.push((inner, link));
                sections += &format!("## `{name}`\n\n{}", self.section(&inner_path));
            }
            list += &item(&title, &field.meaning);
        }
        list + &sections
    }
}

fn field_title(Field { name, kind, is_required, .. }: &Field) -> String {
    match kind {
        Some(kind) => format!("`{name}` ({kind}{})", if *is_required { ", required" } else { "" }),
        None => format!("the value `{name}`"),
    }
}

#[test]
fn each_field_of_a_scenario_is_described() {
    let schema = serde_json::from_str(&clustersim_scenario::schema()).unwrap();
    let mut writer = FieldWriter { schema, described: Vec::new() };
    let mut index =
        "# Scenario fields\n\nThese are the fields at the top of a [scenario](../scenarios.md). `sim schema FIELD` \
                     prints the same texts.\n\n"
            .to_owned();
    let mut pages = Pages::new();
    for field in fields_at(&writer.schema, &[]).unwrap() {
        let name = &field.name;
        let mut title = field_title(&field);
        let section = writer.section(&[name]);
        if !section.is_empty() {
            title += &format!(", see [its fields]({name}.md)");
            pages.insert(format!("{name}.md"), format!("# `{name}`\n\n{}\n\n{section}", escaped(&field.meaning)));
        }
        index += &item(&title, &field.meaning);
    }
    pages.insert("README.md".to_owned(), index);
    require_folder("docs/reference/fields", &pages);
}

const FINDINGS: &str = "\
# Findings

Each finding of [`sim whatif`](../guides/whatif.md) has a name of the form `RISK[.DETAIL]:KIND/NAMESPACE/NAME`, such as
`field.args:Deployment/shop/api`. This page has one entry for each risk, in alphabetical order.

If the real cluster may not have the cause of a harm, the verdict is unsure, and the risk begins with `maybe-`. Look it
up without that prefix. If you know that a finding is harmless, you can [accept it](../guides/accept-findings.md).
";

#[test]
fn each_finding_has_an_example_and_says_what_to_do() {
    let mut text = FINDINGS.to_owned();
    for (word, risk) in BTreeMap::from_iter(Risk::all().into_iter().map(|risk| (risk.word(), risk))) {
        let lines = risk.description().lines().map(|line| line.strip_prefix(' ').unwrap_or(line));
        let description = Vec::from_iter(lines).join("\n");
        assert!(description.contains("\nExample: ") && description.contains("\nWhat to do: "), "{word}");
        text += &format!("\n## `{word}`\n\n{description}\n");
    }
    require_page(Path::new("docs/reference/findings.md"), &text);
}
