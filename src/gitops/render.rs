//! Turns a path in a copy of the repository into manifests: with Kustomize, Helm or the user's
//! command, or by reading its files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use clustersim_base::KubernetesVersion;
use clustersim_base::{Order, SortedMap};
use clustersim_manifest::{Stream, Warning, parse_manifests};
use clustersim_scenario::manifest_files::{CHART, is_prose};
use clustersim_whatif::change::input::{Document, Input, without_value};
use clustersim_whatif::change::inputs;

use super::addresses::Addresses;
use super::copies::{Copies, Side};
use super::files::{Checkout, GIT_CRYPT, KUSTOMIZATIONS};
use super::kustomization::Kustomization;
use super::kustomize::Loading;
use super::{Failure, RenderOptions, is_same, no_cluster, wrong};

pub const HELMFILES: [&str; 3] = ["helmfile.yaml", "helmfile.yaml.gotmpl", "helmfile.d"];
/// The id of Git's empty tree, which has no attributes.
const EMPTY_TREE: &str = "4b825dc642cb6eb9a060e54bf8d69288fbee4904";
pub const OR_RENDER: &str = "or name another command with --render";

#[derive(Clone, Copy)]
pub struct Renderer<'a> {
    pub options: &'a RenderOptions,
    pub checkout: Checkout<'a>,
    pub addresses: &'a Addresses,
    pub namespace: Option<&'a str>,
    pub kubernetes: KubernetesVersion,
}

/// Why there are no manifests.
#[derive(Clone)]
pub enum Problem {
    Failed(Failure),
    /// The files may be right, and need something that may not or can't be fetched or run.
    Unavailable(String),
}

impl<T: Into<Failure>> From<T> for Problem {
    fn from(failure: T) -> Problem {
        Problem::Failed(failure.into())
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Problem::Failed(Failure::Input(errors)) => {
                write!(f, "it can't be rendered: {}", without_value(errors[0].clone()))
            }
            Problem::Failed(Failure::Lacking(why)) | Problem::Unavailable(why) => f.write_str(why),
        }
    }
}

/// Runs a program. `hint` says what to do if it is missing.
pub fn output(command: &mut Command, hint: &str) -> Result<Output, Failure> {
    let program = command.get_program().display().to_string();
    command
        .stdin(Stdio::null())
        .output()
        .map_err(|error| Failure::Lacking(format!("cannot run {program}: {error}; {hint}")))
}

/// The start of a program's error message. Its rest may quote manifests or values.
fn complaint(output: &Output) -> String {
    const QUOTES: [&str; 11] =
        ["{", "`", "map[", "[]interface", "[patch", "contents:", "value:", "\\n", "anchor '", "- at '", " over "];
    let text = String::from_utf8_lossy(&output.stderr).replace("map[string]interface {}(nil): ", "");
    let text = text.replace(" interface {}", " interface");
    let all: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let first = all.iter().position(|line| line.trim_start().to_lowercase().starts_with("error"));
    let mut lines = all[first.unwrap_or(all.len().saturating_sub(1))..].iter().map(|line| line.trim());
    // Helm goes on in further lines.
    let mut text = lines.next().unwrap_or_default().to_owned();
    while (text.ends_with(':') || text.ends_with(char::is_numeric))
        && let Some(line) = lines.next()
    {
        text = format!("{text} {line}");
    }
    let end = QUOTES.iter().filter_map(|quote| text.find(quote)).min();
    // Kustomize begins with all kustomizations on the way.
    let start = text[..end.unwrap_or(text.len())].rsplit("recursed accumulation of path ").next().unwrap_or_default();
    format!("{start}{}", if end.is_some() { "... (run it to see the rest, which may be confidential)" } else { "" })
}

impl Renderer<'_> {
    pub fn copies(&self) -> &Copies {
        self.checkout.files.copies
    }

    pub fn full(&self, path: &Path) -> PathBuf {
        self.checkout.full(path)
    }

    pub fn shown(&self, path: &Path) -> String {
        self.checkout.shown(path)
    }

    fn has(&self, folder: &Path, names: &[&str]) -> bool {
        names.iter().any(|name| self.full(folder).join(name).exists())
    }

    /// The manifests of this side. A path that it lacks has none.
    pub fn input(&self) -> Result<Input, Problem> {
        let path = &self.copies().path;
        let mut input = Input::default();
        for link in self.copies().broken_links(self.checkout.side, path) {
            input.skipped.push((self.shown(link), "the link leads to no file of the repository".to_owned()));
        }
        let is_for_helm = !self.options.values.is_empty() || self.options.release.is_some();
        if !self.full(path).exists() {
            return Ok(input);
        } else if let Some(command) = &self.options.render {
            self.run_command(command, path, &mut input)?;
        } else if is_for_helm && self.checkout.side == Side::New && !self.has(path, &[CHART]) {
            return Err(wrong(&self.shown(path), "has no Chart.yaml, and --values and --release are for Helm").into());
        } else {
            self.add(path, &mut Vec::new(), &mut input)?;
        }
        Ok(input)
    }

    /// A second rendering, if it differs from the first. None is needed if that equals `other`.
    pub fn again(&self, first: &Input, other: &Input) -> Option<Input> {
        let may_differ = !is_same(first, other) && !self.has(&self.copies().path, &KUSTOMIZATIONS);
        may_differ.then(|| self.input().ok()).flatten().filter(|again| !is_same(first, again))
    }

    /// `above` has the real paths of the folders around it, to end a circle of links.
    fn add(&self, path: &Path, above: &mut Vec<PathBuf>, input: &mut Input) -> Result<(), Problem> {
        let (full, unreadable) =
            (self.full(path), |error| wrong(&self.shown(path), format!("cannot be read: {error}")));
        if !full.is_dir() {
            return self.add_file(path, &fs::read(&full).map_err(unreadable)?, input);
        } else if !above.is_empty() && self.checkout.is_component(path) {
            input
                .assumptions
                .push(format!("the component {} counts only where a rendered kustomization lists it", path.display()));
            return Ok(());
        } else if self.has(path, &KUSTOMIZATIONS) && (self.options.values.is_empty() || !self.has(path, &[CHART])) {
            input.append(self.kustomize(&Kustomization::read(self.checkout, path), Loading::InFolder)?);
            return Ok(());
        } else if self.has(path, &[CHART]) {
            return self.run_helm(path, input);
        } else if self.has(path, &HELMFILES) {
            let error = wrong(&self.shown(path), "has a helmfile, which can run any program");
            return Err(error.expecting("--render 'helmfile template', if you trust the change").into());
        }
        let real = full.canonicalize().map_err(unreadable)?;
        if above.contains(&real) {
            return Ok(());
        }
        let mut names: Vec<_> = fs::read_dir(&full).map_err(unreadable)?.flatten().map(|it| it.file_name()).collect();
        names.order();
        above.push(real);
        for name in names.iter().filter(|name| !name.as_encoded_bytes().starts_with(b".")) {
            self.add(&path.join(name), above, input)?;
        }
        above.pop();
        if above.is_empty() { self.check_unique(path, input) } else { Ok(()) }
    }

    /// One version of an object would hide the change of another, as with a base and its overlays.
    fn check_unique(&self, path: &Path, input: &Input) -> Result<(), Problem> {
        let mut seen = SortedMap::new();
        for document in input.documents.iter().filter(|document| !document.text("metadata.name").is_empty()) {
            if let Some(other) = seen.insert(document.id(), document)
                && !inputs::is_same(other, document)
            {
                let message =
                    format!("has two versions of {}, from {} and {}", other.title(), other.file, document.file);
                return Err(wrong(&self.shown(path), message).expecting("the folder of one overlay or cluster").into());
            }
        }
        Ok(())
    }

    /// Another file than one with manifests matters only if it has changed.
    pub fn add_file(&self, path: &Path, bytes: &[u8], input: &mut Input) -> Result<(), Problem> {
        let other = self.copies().root(if self.checkout.side == Side::Old { Side::New } else { Side::Old }).join(path);
        let (shown, is_changed) = (self.shown(path), !fs::read(&other).is_ok_and(|other| other == bytes));
        if bytes.starts_with(GIT_CRYPT.as_bytes()) {
            if !is_changed {
                input.assumptions.push(format!("{} is not read, since git-crypt has encrypted it", path.display()));
            } else if !fs::read(&other).is_ok_and(|it| it.starts_with(GIT_CRYPT.as_bytes()))
                || self.checkout.side == Side::New
            {
                input
                    .skipped
                    .push((path.display().to_string(), "git-crypt has encrypted it, and it has changed".to_owned()));
            }
            return Ok(());
        }
        let is_named = path == self.copies().path;
        let is_read = is_named || [".yaml", ".yml", ".json"].iter().any(|ending| shown.ends_with(ending));
        let has_only_objects = match is_read.then(|| parse_manifests(&shown, bytes)) {
            Some(Err(error)) if is_named || (is_changed && self.checkout.side == Side::New) => return Err(error.into()),
            Some(Ok(Stream { documents, warnings })) => {
                let all = documents.into_iter().map(|node| Document::new(&shown, node));
                let (objects, others): (Vec<Document>, _) = all.partition(Document::is_object);
                input.warnings.extend(warnings.into_iter().filter(|_| !objects.is_empty()));
                objects.into_iter().for_each(|document| input.add(document));
                others.is_empty()
            }
            Some(Err(_)) | None => is_prose(&shown),
        };
        let is_reported = self.checkout.side == Side::New || is_read || !other.exists();
        if !has_only_objects && is_changed && is_reported && input.skipped.iter().all(|(file, _)| *file != shown) {
            input.skipped.push((shown, "it has changed, and is not read as manifests".to_owned()));
        }
        Ok(())
    }

    /// A program that runs outside the copies, so that a relative folder in `PATH` finds none of
    /// their files. It gets no cluster and no plugins.
    pub fn program(&self, name: &str) -> Result<Command, Problem> {
        let mut command = no_cluster::command(name, &self.copies().folder)?;
        command.current_dir(&self.copies().folder).env("HELM_PLUGINS", self.copies().folder.join("nothing"));
        // Kustomize fetches remote bases with Git.
        command.env("GIT_ALLOW_PROTOCOL", "https:http:ssh").env("GIT_ATTR_SOURCE", EMPTY_TREE);
        Ok(command)
    }

    /// Writes a file beside the copies, and returns its path.
    pub fn write(&self, name: &Path, text: &str) -> Result<PathBuf, Failure> {
        let file = self.copies().folder.join(name);
        let written = fs::create_dir_all(file.parent().unwrap_or(&file)).and_then(|()| fs::write(&file, text));
        written.map_err(|error| Failure::Lacking(format!("a temporary file can't be written: {error}")))?;
        Ok(file)
    }

    /// What a program has printed, if it has succeeded.
    pub fn printed(&self, what: &str, path: &Path, output: Output) -> Result<Vec<u8>, Failure> {
        if output.status.success() {
            return Ok(output.stdout);
        }
        let needs_plugin =
            ["--enable-helm", "plugins disabled"].map(|it| String::from_utf8_lossy(&output.stderr).contains(it));
        if needs_plugin.contains(&true) {
            let error = wrong(&self.shown(path), "has plugins or helmCharts, which can run any program");
            return Err(error
                .expecting("--render 'kustomize build --enable-helm' or the like, if you trust the change")
                .into());
        }
        let root = self.copies().root(self.checkout.side).display().to_string();
        let complaint = complaint(&output).replace(&format!("{root}/"), "").replace(&root, ".");
        let complaint = complaint.replace(&format!("{}/", self.copies().folder.display()), "");
        let why = if complaint.is_empty() { output.status.to_string() } else { complaint };
        Err(wrong(&self.shown(path), format!("{what} fails: {why}")).into())
    }

    /// The objects in a program's output. Each gets the file in the comment `# Source:` before it,
    /// as `source` names it.
    pub fn parse(&self, path: &Path, bytes: &[u8], source: &dyn Fn(&str) -> PathBuf) -> Result<Input, Problem> {
        let (shown, text, mut input) = (self.shown(path), String::from_utf8_lossy(bytes), Input::default());
        let sources = (1..).zip(text.lines()).filter_map(|(line, text)| Some((line, text.strip_prefix("# Source: ")?)));
        let sources: Vec<(u32, &str)> = sources.collect();
        let template = |place: Option<clustersim_manifest::Place>| {
            sources.iter().rfind(|(line, _)| place.is_some_and(|place| *line < place.line)).map(|(_, name)| *name)
        };
        let file = |place| template(place).map_or_else(|| shown.clone(), |name| self.shown(&source(name)));
        let Stream { documents, warnings } = parse_manifests(&format!("{shown} (rendered)"), bytes)?;
        input.warnings.extend(warnings.into_iter().map(|it| Warning { file: file(it.place), place: None, ..it }));
        for node in documents {
            let mut document = Document::new(&file(node.place), node);
            document.origin = Some(None);
            document.is_from_crds = document.text("kind") == "CustomResourceDefinition"
                && template(document.node.place).is_some_and(|name| !name.contains("/templates/"));
            input.add(document);
        }
        Ok(input)
    }

    fn run_command(&self, command: &str, path: &Path, input: &mut Input) -> Result<(), Problem> {
        let full = self.full(path);
        let folder = full.parent().filter(|_| !full.is_dir()).unwrap_or(&full);
        let mut shell = no_cluster::command("/bin/sh", &self.copies().folder)?;
        let output = output(shell.args(["-c", command]).current_dir(folder), "install a shell")?;
        let complaint = complaint(&output);
        if output.status.code() == Some(127) {
            return Err(
                Failure::Lacking(format!("--render: {complaint}; install it, or add its folder to PATH")).into()
            );
        }
        let printed = self.printed("--render", path, output).map_err(no_cluster::explain)?;
        let rendered = self.parse(path, &printed, &|name| name.into())?;
        if rendered.documents.is_empty() {
            let error = wrong(&self.shown(path), format!("--render prints no manifests. {complaint}").trim_end());
            return Err(no_cluster::explain(error.into()).into());
        }
        input.append(rendered);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_complaint_ends_before_it_quotes_a_value() {
        const CUT: &str = "... (run it to see the rest, which may be confidential)";
        for (stderr, expected) in [
            ("", String::new()),
            ("fetching\nno such chart\n\n", "no such chart".to_owned()),
            ("warning: old\nError: no such chart\nUse --debug", "Error: no such chart".to_owned()),
            (
                "Error: web.yaml:3\n  executing:\n  nil pointer\nmore",
                "Error: web.yaml:3 executing: nil pointer".to_owned(),
            ),
            ("Error: cannot merge map[password:hunter2]", format!("Error: cannot merge {CUT}")),
            ("error: cannot unmarshal `hunter2`", format!("error: cannot unmarshal {CUT}")),
            (
                "Error: recursed accumulation of path 'a': recursed accumulation of path 'b': gone",
                "'b': gone".to_owned(),
            ),
        ] {
            let output = Output { status: Default::default(), stdout: Vec::new(), stderr: stderr.into() };
            assert_eq!(complaint(&output), expected);
        }
    }
}
