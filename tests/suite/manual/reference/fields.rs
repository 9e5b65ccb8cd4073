//! The pages of the scenario's fields, and that of the types which several fields have.

use std::collections::BTreeMap;

use clustersim_cli::schema::{Field, fields_at};
use serde_json::Value;

use super::{Pages, escaped, item, require_folder};
use crate::manual::anchor;

const TYPES: &str = "types.md";

/// The words for the types whose names in the schema say too little.
const TITLES: [(&str, &str); 4] = [
    ("Distribution", "duration or distribution"),
    ("Limits", "bounds"),
    ("Places", "machines"),
    ("Workload", "manifests"),
];

/// `OutlierDetection` becomes `outlier detection`.
fn words(type_name: &str) -> String {
    if let Some((_, title)) = TITLES.iter().find(|(name, _)| *name == type_name) {
        return (*title).to_owned();
    }
    let mut words = String::new();
    for letter in type_name.chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push(' ');
        }
        words.extend(letter.to_lowercase());
    }
    words
}

fn heading(type_name: &str) -> String {
    let words = words(type_name);
    words[..1].to_uppercase() + &words[1..]
}

/// Joins a line such as `429. Default 400.` to the one above. Markdown would take it for a list.
fn without_false_lists(meaning: &str) -> String {
    let mut text = String::new();
    for line in meaning.lines() {
        let rest = line.trim_start_matches(|character: char| character.is_ascii_digit());
        let is_numbered = rest.len() < line.len() && rest.starts_with(". ");
        if !text.is_empty() {
            text.push(if is_numbered { ' ' } else { '\n' });
        }
        text.push_str(line);
    }
    text
}

struct FieldWriter {
    schema: Value,
    /// The paths of the fields that have each type. Those within a type count once.
    uses: BTreeMap<String, Vec<Vec<String>>>,
    /// The scenario in the help of `sim new`, which has an example of each step, fault and
    /// expectation.
    guide: String,
}

impl FieldWriter {
    fn new() -> FieldWriter {
        let schema = serde_json::from_str(&clustersim_scenario::schema()).unwrap();
        let program = clustersim_cli::command();
        let guide = program.find_subcommand("new").unwrap().get_after_long_help().unwrap().to_string();
        let mut writer = FieldWriter { schema, uses: BTreeMap::new(), guide };
        writer.find_uses(&[]);
        writer
    }

    fn fields(&self, path: &[String]) -> Vec<Field> {
        fields_at(&self.schema, &Vec::from_iter(path.iter().map(String::as_str))).unwrap_or_default()
    }

    fn find_uses(&mut self, path: &[String]) {
        for field in self.fields(path) {
            let inner = [path, &[field.name]].concat();
            if self.fields(&inner).is_empty() {
                continue;
            }
            let uses = field.type_name.map(|name| self.uses.entry(name).or_default());
            let is_new = uses.as_ref().is_none_or(|uses| uses.is_empty());
            if let Some(uses) = uses {
                uses.push(inner.clone());
            }
            if is_new {
                self.find_uses(&inner);
            }
        }
    }

    /// The link to a type that several fields have. A field at the top describes it on its page.
    fn home(&self, type_name: &str) -> Option<String> {
        let uses = self.uses.get(type_name).filter(|uses| uses.len() > 1)?;
        Some(match uses.iter().find(|path| path.len() == 1) {
            Some(top) => format!("{}.md", top[0]),
            None => format!("{TYPES}#{}", anchor(&heading(type_name))),
        })
    }

    /// The list of the fields at `path`, followed by the sections about those that have fields.
    /// `name` stands for the path in the headings.
    fn section(&self, path: &[String], name: &str, marks: &str) -> String {
        let mut list = String::new();
        let mut sections = String::new();
        for field in self.fields(path) {
            let inner = [path, std::slice::from_ref(&field.name)].concat();
            let shared = field.type_name.as_deref().and_then(|type_name| Some((type_name, self.home(type_name)?)));
            let mut title = title(&field, shared.as_ref().map(|(name, link)| format!("[{}]({link})", words(name))));
            if shared.is_none() && !self.fields(&inner).is_empty() {
                let name = format!("{name}.{}", field.name);
                title += &format!(", see [`{name}`](#{})", anchor(&name));
                sections += &format!("{marks} `{name}`\n\n{}", self.section(&inner, &name, marks));
            }
            let example = if let [list] = path { self.example(list, &field.name) } else { None };
            let example = example.map(|example| format!("\n\nExample: `{example}`")).unwrap_or_default();
            list += &item(&title, &(without_false_lists(&field.meaning) + &example));
        }
        list + &sections
    }

    /// The first step, fault or expectation of the guide that has a field.
    fn example(&self, list: &str, field: &str) -> Option<&str> {
        if !["steps", "faults", "expectations"].contains(&list) || field == "at" {
            return None;
        }
        let below = self.guide.lines().skip_while(|line| *line != format!("{list}:")).skip(1);
        let entries =
            below.take_while(|line| line.starts_with(' ')).map(|line| line.trim_start_matches([' ', '#', '-']));
        entries.filter(|entry| entry.starts_with('{')).find(|entry| has_own_key(entry, field))
    }

    fn types(&self) -> String {
        let mut text =
            "# Shared types\n\nSeveral [fields of a scenario](README.md) have each of these types.\n\n".to_owned();
        let shared = self.uses.iter().filter(|(name, _)| self.home(name).is_some_and(|link| link.starts_with(TYPES)));
        for (heading, (name, uses)) in BTreeMap::from_iter(shared.map(|entry| (heading(entry.0), entry))) {
            let meaning = escaped(self.schema["$defs"][name]["description"].as_str().unwrap_or_default());
            text += &format!("## {heading}\n\n{meaning}\n\n{}", self.section(&uses[0], &words(name), "###"));
        }
        text
    }
}

/// Whether a map in YAML's flow style has a key at its own level.
fn has_own_key(map: &str, key: &str) -> bool {
    let is_outermost = |before: &str| before.matches('{').count() == before.matches('}').count() + 1;
    map.match_indices(&format!(" {key}: ")).any(|(position, _)| is_outermost(&map[..position]))
}

/// `link` stands for the type of the field, or of its items.
fn title(Field { name, kind, is_required, .. }: &Field, link: Option<String>) -> String {
    let Some(kind) = kind else { return format!("the value `{name}`") };
    let kind = match link {
        Some(link) => {
            let mut rest = kind.as_str();
            while let Some(inner) = rest.strip_prefix("list of ").or(rest.strip_prefix("object by name, of ")) {
                rest = inner;
            }
            format!("{}{link}", &kind[..kind.len() - rest.len()])
        }
        None => kind.clone(),
    };
    format!("`{name}` ({kind}{})", if *is_required { ", required" } else { "" })
}

fn pages(writer: &FieldWriter) -> Pages {
    let mut index = format!(
        "# Scenario fields\n\nThese are the fields at the top of a [scenario](../scenarios.md). `sim schema FIELD` \
         prints the same texts.\n[Shared types]({TYPES}) describes the values that several fields have.\n\
         The periods and timeouts of components can be up to 100 years, unless a field has another range.\n\n"
    );
    let mut pages = Pages::from([(TYPES.to_owned(), writer.types())]);
    for field in writer.fields(&[]) {
        let name = &field.name;
        let mut title = title(&field, None);
        let section = writer.section(std::slice::from_ref(name), name, "##");
        if !section.is_empty() {
            title += &format!(", see [its fields]({name}.md)");
            pages.insert(format!("{name}.md"), format!("# `{name}`\n\n{}\n\n{section}", escaped(&field.meaning)));
        }
        index += &item(&title, &without_false_lists(&field.meaning));
    }
    pages.insert("README.md".to_owned(), index);
    pages
}

#[test]
fn each_field_of_a_scenario_is_described() {
    require_folder("docs/reference/fields", &pages(&FieldWriter::new()));
}

/// The entries of the list that begins a page, or follows the heading with this anchor. Each has
/// its name and its last link.
fn listed<'p>(page: &'p str, wanted: &str) -> Vec<(&'p str, Option<&'p str>)> {
    let is_start = |line: &str| line.starts_with('#') && (wanted.is_empty() || anchor(line) == wanted);
    let section = page.lines().skip_while(|line| !is_start(line)).skip(1).take_while(|line| !line.starts_with('#'));
    let mut entries = Vec::new();
    for line in section.filter(|line| line.starts_with("- `") || line.starts_with("- the value `")) {
        let link = line.rsplit_once("](").and_then(|(_, rest)| rest.split(')').next());
        entries.push((line.split('`').nth(1).unwrap(), link));
    }
    entries
}

#[test]
fn the_link_of_each_field_leads_to_the_fields_in_it() {
    let writer = FieldWriter::new();
    let pages = pages(&writer);
    let mut open = vec![(Vec::new(), "README.md", "")];
    let mut followed = 0;
    while let Some((path, file, wanted)) = open.pop() {
        let entries = listed(&pages[file], wanted);
        let expected = Vec::from_iter(writer.fields(&path).into_iter().map(|field| field.name));
        assert_eq!(Vec::from_iter(entries.iter().map(|(name, _)| *name)), expected, "{path:?} in {file}#{wanted}");
        for (name, link) in entries {
            let inner = [&path[..], &[name.to_owned()]].concat();
            assert_eq!(link.is_some(), !writer.fields(&inner).is_empty(), "{inner:?}");
            if let Some(link) = link {
                let (target, wanted) = link.split_once('#').unwrap_or((link, ""));
                open.push((inner, if target.is_empty() { file } else { target }, wanted));
                followed += 1;
            }
        }
    }
    assert!(followed > 200, "{followed}");
}
