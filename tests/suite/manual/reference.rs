//! Generates the reference of subcommands, scenario fields, findings and well-known images from the
//! code. `UPDATE_GOLDENS=1` rewrites these pages.

mod fields;
mod releases;
mod subcommands;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use clustersim_objects::images::{Role, well_known, well_known_names};
use clustersim_whatif::judge::Risk;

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

const IMAGES: &str = "\
# Well-known images

`sim` knows basic facts about these images, such as their programs and users, as [Containers](containers.md) describes.
The second column says what the default command does:

- A *shell or interpreter* reads its standard input. It exits at once with code 0, unless the container has
  `stdin: true` or `tty: true`, or Docker runs it with `-i` or `-t`.
- A *server* listens on the ports in the third column. HAProxy has no default port, and does not start without a
  configuration file.
- If the default command is *not modelled*, `sim` knows only the other facts about the image.

A server with environment variables in the last column does not start unless it has one of them.

| image | default command | ports | needs one of |
| --- | --- | --- | --- |
";

#[test]
fn each_well_known_image_has_a_row() {
    let mut text = IMAGES.to_owned();
    for name in well_known_names() {
        let image = well_known(name).unwrap_or_else(|| panic!("{name} is in the table"));
        let role = match image.role {
            Role::Unknown => "not modelled",
            Role::Shell => "shell or interpreter",
            Role::Ends => "exits at once",
            Role::Server => "server, not HTTP",
            Role::WebServer => "HTTP server",
        };
        let ports = image.server.as_ref().map_or(&image.ports, |server| &server.listens);
        let ports = Vec::from_iter(ports.iter().map(u16::to_string)).join(", ");
        let variables = Vec::from_iter(image.requires.iter().map(|name| format!("`{name}`"))).join(", ");
        text += &format!("| `{name}` | {role} | {ports} | {variables} |\n");
    }
    require_page(Path::new("docs/reference/well-known-images.md"), &text);
}
