//! Turns a path in a copy of the repository into manifests: with Kustomize, Helm or the user's
//! command, or by reading its files.

use std::fs;
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Output, Stdio};

use clustersim_base::{KubernetesVersion, Order, SortedMap};
use clustersim_manifest::{Node, Pruned, Stream, Syntax, Warning, parse_manifests, parse_path};
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::manifest_files::is_prose;
use clustersim_whatif::change::input::{Document, Input};
use clustersim_whatif::change::inputs;

use super::copies::{Copies, Side};
use super::{Failure, RenderOptions, is_same, no_cluster, wrong};

const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
const HELMFILES: [&str; 3] = ["helmfile.yaml", "helmfile.yaml.gotmpl", "helmfile.d"];
const ORIGIN: &str = "metadata.annotations[\"config.kubernetes.io/origin\"]";
/// The id of Git's empty tree, which has no attributes.
const EMPTY_TREE: &str = "4b825dc642cb6eb9a060e54bf8d69288fbee4904";
const OR_RENDER: &str = "or name another command with --render";

pub struct Renderer<'a> {
    pub options: &'a RenderOptions,
    pub copies: &'a Copies,
    pub side: Side,
    pub namespace: Option<&'a str>,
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

fn read_yaml(file: &Path) -> Option<serde_json::Value> {
    Some(clustersim_manifest::parse("", &fs::read(file).ok()?, Syntax::Yaml).ok()?.first()?.to_json())
}

impl Renderer<'_> {
    fn full(&self, path: &Path) -> PathBuf {
        self.copies.root(self.side).join(path)
    }

    fn shown(&self, path: &Path) -> String {
        self.copies.shown(self.side, path)
    }

    fn has(&self, folder: &Path, names: &[&str]) -> bool {
        names.iter().any(|name| self.full(folder).join(name).exists())
    }

    /// The manifests of this side. A path that it lacks has none.
    pub fn input(&self) -> Result<Input, Failure> {
        let (path, mut input) = (&self.copies.path, Input::default());
        for link in self.copies.broken_links(self.side, path) {
            input.skipped.push((self.shown(link), "the link leads to no file of the repository".to_owned()));
        }
        let is_for_helm = !self.options.values.is_empty() || self.options.release.is_some();
        if !self.full(path).exists() {
            return Ok(input);
        } else if let Some(command) = &self.options.render {
            self.run_command(command, path, &mut input)?;
        } else if is_for_helm && self.side == Side::New && !self.has(path, &["Chart.yaml"]) {
            return Err(wrong(&self.shown(path), "has no Chart.yaml, and --values and --release are for Helm").into());
        } else {
            self.add(path, &mut Vec::new(), &mut input)?;
        }
        Ok(input)
    }

    /// A second rendering, if it differs from the first. None is needed if that equals `other`.
    pub fn again(&self, first: &Input, other: &Input) -> Option<Input> {
        let may_differ = !is_same(first, other) && !self.has(&self.copies.path, &KUSTOMIZATIONS);
        may_differ.then(|| self.input().ok()).flatten().filter(|again| !is_same(first, again))
    }

    /// `above` has the real paths of the folders around it, to end a circle of links.
    fn add(&self, path: &Path, above: &mut Vec<PathBuf>, input: &mut Input) -> Result<(), Failure> {
        let (full, unreadable) =
            (self.full(path), |error| wrong(&self.shown(path), format!("cannot be read: {error}")));
        if !full.is_dir() {
            return self.add_file(path, &fs::read(&full).map_err(unreadable)?, input);
        } else if self.has(path, &KUSTOMIZATIONS)
            && (self.options.values.is_empty() || !self.has(path, &["Chart.yaml"]))
        {
            return self.run_kustomize(path, input);
        } else if self.has(path, &["Chart.yaml"]) {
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
    fn check_unique(&self, path: &Path, input: &Input) -> Result<(), Failure> {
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
    fn add_file(&self, path: &Path, bytes: &[u8], input: &mut Input) -> Result<(), Failure> {
        let other = self.copies.root(if self.side == Side::Old { Side::New } else { Side::Old }).join(path);
        let (shown, is_changed) = (self.shown(path), !fs::read(&other).is_ok_and(|other| other == bytes));
        let is_named = path == self.copies.path;
        let is_read = is_named || [".yaml", ".yml", ".json"].iter().any(|ending| shown.ends_with(ending));
        let has_only_objects = match is_read.then(|| parse_manifests(&shown, bytes)) {
            Some(Err(error)) if is_named || (is_changed && self.side == Side::New) => return Err(error.into()),
            Some(Ok(Stream { documents, warnings })) => {
                let all = documents.into_iter().map(|node| Document::new(&shown, node));
                let (objects, others): (Vec<Document>, _) = all.partition(Document::is_object);
                input.warnings.extend(warnings.into_iter().filter(|_| !objects.is_empty()));
                objects.into_iter().for_each(|document| input.add(document));
                others.is_empty()
            }
            Some(Err(_)) | None => is_prose(&shown),
        };
        let is_reported = self.side == Side::New || is_read || !other.exists();
        if !has_only_objects && is_changed && is_reported && input.skipped.iter().all(|(file, _)| *file != shown) {
            input.skipped.push((shown, "it has changed, and is not read as manifests".to_owned()));
        }
        Ok(())
    }

    /// A program that runs outside the copies, so that a relative folder in `PATH` finds none of
    /// their files. It gets no cluster and no plugins.
    fn program(&self, name: &str) -> Result<Command, Failure> {
        let mut command = no_cluster::command(name, &self.copies.folder)?;
        command.current_dir(&self.copies.folder).env("HELM_PLUGINS", self.copies.folder.join("nothing"));
        // Kustomize fetches remote bases with Git.
        command.env("GIT_ALLOW_PROTOCOL", "https:http:ssh").env("GIT_ATTR_SOURCE", EMPTY_TREE);
        Ok(command)
    }

    /// What a program has printed, if it has succeeded.
    fn printed(&self, what: &str, path: &Path, output: Output) -> Result<Vec<u8>, Failure> {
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
        let root = self.copies.root(self.side).display().to_string();
        let complaint = complaint(&output).replace(&format!("{root}/"), "").replace(&root, ".");
        let complaint = complaint.replace("../old/", "").replace("../new/", "");
        let why = if complaint.is_empty() { output.status.to_string() } else { complaint };
        Err(wrong(&self.shown(path), format!("{what} fails: {why}")).into())
    }

    /// The objects in a program's output. Each gets the file in the comment `# Source:` before it,
    /// as `source` names it.
    fn parse(&self, path: &Path, bytes: &[u8], source: &dyn Fn(&str) -> PathBuf) -> Result<Input, Failure> {
        let (shown, text, mut input) = (self.shown(path), String::from_utf8_lossy(bytes), Input::default());
        let sources = (1..).zip(text.lines()).filter_map(|(line, text)| Some((line, text.strip_prefix("# Source: ")?)));
        let sources: Vec<(u32, &str)> = sources.collect();
        let file = |place: Option<clustersim_manifest::Place>| {
            let last = sources.iter().rfind(|(line, _)| place.is_some_and(|place| *line < place.line));
            last.map_or_else(|| shown.clone(), |(_, name)| self.shown(&source(name)))
        };
        let Stream { documents, warnings } = parse_manifests(&format!("{shown} (rendered)"), bytes)?;
        input.warnings.extend(warnings.into_iter().map(|it| Warning { file: file(it.place), place: None, ..it }));
        for node in documents {
            let mut document = Document::new(&file(node.place), node);
            document.origin = Some(None);
            input.add(document);
        }
        Ok(input)
    }

    fn run_command(&self, command: &str, path: &Path, input: &mut Input) -> Result<(), Failure> {
        let full = self.full(path);
        let folder = full.parent().filter(|_| !full.is_dir()).unwrap_or(&full);
        let mut shell = no_cluster::command("/bin/sh", &self.copies.folder)?;
        let output = output(shell.args(["-c", command]).current_dir(folder), "install a shell")?;
        let complaint = complaint(&output);
        if output.status.code() == Some(127) {
            return Err(Failure::Lacking(format!("--render: {complaint}; install it, or add its folder to PATH")));
        }
        let printed = self.printed("--render", path, output).map_err(no_cluster::explain)?;
        let rendered = self.parse(path, &printed, &|name| name.into())?;
        if rendered.documents.is_empty() {
            let error = wrong(&self.shown(path), format!("--render prints no manifests. {complaint}").trim_end());
            return Err(no_cluster::explain(error.into()));
        }
        input.documents.extend(rendered.documents);
        input.warnings.extend(rendered.warnings);
        Ok(())
    }

    /// Builds a kustomization around the user's, which notes the file of each object. Plugins,
    /// functions and `helmCharts` need flags that it does not get.
    fn run_kustomize(&self, path: &Path, input: &mut Input) -> Result<(), Failure> {
        let (outer, root) = (self.copies.folder.join("outer"), self.copies.root(self.side));
        let inner = Path::new("..").join(root.file_name().unwrap_or_default());
        let text = serde_json::json!({ "resources": [inner.join(path).to_string_lossy()], "buildMetadata": ["originAnnotations"] });
        let written =
            fs::create_dir_all(&outer).and_then(|()| fs::write(outer.join(KUSTOMIZATIONS[0]), text.to_string()));
        written.map_err(|error| Failure::Lacking(format!("a temporary file can't be written: {error}")))?;
        let hint = format!("{} needs kustomize or kubectl: install one of them, {OR_RENDER}", self.shown(path));
        let output = output(self.program("kustomize")?.args(["build", "outer"]), &hint)
            .or_else(|_| output(self.program("kubectl")?.args(["kustomize", "outer"]), &hint))?;
        let mut files: SortedMap<PathBuf, Vec<Document>> = SortedMap::new();
        for mut document in self.parse(path, &self.printed("kustomize", path, output)?, &|_| path.into())?.documents {
            let origin = document.text(ORIGIN).to_owned();
            let field = |name: &str| origin.lines().find_map(|line| line.strip_prefix(name));
            let file = field("path: ").or(field("configuredIn: ")).filter(|_| field("repo: ").is_none());
            let file = file.and_then(|file| Path::new(file).strip_prefix(&inner).ok());
            if let Some(file) = file.filter(|file| file.components().all(|part| matches!(part, Component::Normal(_)))) {
                let written = files.entry(file.to_owned()).or_insert_with(|| {
                    let stream =
                        parse_manifests("", &fs::read(root.join(file)).unwrap_or_default()).unwrap_or_default();
                    stream.documents.into_iter().map(|node| Document::new("", node)).collect()
                });
                // The name may have got a prefix or a suffix.
                let [_, kind, _, name] = document.id();
                let same =
                    written.iter().filter(|it| it.text("kind") == kind && name.contains(it.text("metadata.name")));
                let place = same.max_by_key(|it| it.text("metadata.name").len()).and_then(|it| it.node.place);
                (document.file, document.origin) = (self.shown(file), Some(place));
            }
            document.node = without_origin(document.node);
            input.documents.push(document);
        }
        Ok(())
    }

    fn run_helm(&self, path: &Path, input: &mut Input) -> Result<(), Failure> {
        let hint = format!("{} is a Helm chart: install Helm, {OR_RENDER}", self.shown(path));
        let (full, is_named) = (self.full(path), path == self.copies.path);
        let chart = read_yaml(&full.join("Chart.yaml")).unwrap_or_default();
        if chart.text("type") == "library" && !is_named {
            return Ok(());
        } else if !self.add_dependencies(path, &chart) {
            let output = output(self.program("helm")?.args(["dependency", "build"]).arg(&full), &hint)?;
            self.printed("helm dependency build", path, output)?;
        }
        let mut helm = self.program("helm")?;
        helm.args(["template", "--include-crds", "--kube-version", KubernetesVersion::V1_34.kubelet()]);
        helm.args(["--namespace", self.namespace.unwrap_or("default")]);
        // Without a cluster, Helm knows no kinds, and charts fall back to removed API versions.
        helm.args(Kind::built_in().map(|kind| format!("--api-versions={}/{}", kind.api_version(), kind.name())));
        for file in self.options.values.iter().filter(|_| is_named) {
            match self.values(file)? {
                Some(file) => _ = helm.arg("--values").arg(file),
                None => input.assumptions.push(format!("{} is rendered without {file}", self.shown(path))),
            }
        }
        let own_name = clustersim_scenario::name_from(chart.text("name"), "release");
        helm.arg("--").arg(self.options.release.as_ref().unwrap_or(&own_name)).arg(&full);
        let printed = self.printed("helm template", path, output(&mut helm, &hint)?)?;
        let rendered = self.parse(path, &printed, &|name| path.join(name.split_once('/').map_or(name, |it| it.1)))?;
        input.documents.extend(rendered.documents);
        input.warnings.extend(rendered.warnings);
        Ok(())
    }

    /// This side's version of a file of values. `None` if only the other side has it.
    fn values(&self, file: &str) -> Result<Option<PathBuf>, Failure> {
        let (own, other) = match self.copies.inner(file) {
            Some(inner) if self.copies.broken_links(self.side, &inner).next().is_some() => {
                return Err(wrong(file, "the link leads to no file of the repository").into());
            }
            Some(inner) => (self.full(&inner), [Side::Old, Side::New].map(|side| self.copies.root(side).join(&inner))),
            None => (std::path::absolute(file).unwrap_or_default(), Default::default()),
        };
        match own.is_file() || other.iter().any(|file| file.is_file()) {
            true => Ok(own.is_file().then_some(own)),
            false => Err(wrong(file, "is no file, or is in a folder that Git ignores").into()),
        }
    }

    /// Copies the downloaded charts of the working tree that have the versions which this side
    /// wants. Returns whether the chart then has all its dependencies.
    fn add_dependencies(&self, path: &Path, chart: &serde_json::Value) -> bool {
        let (folder, lock) = (self.full(path).join("charts"), read_yaml(&self.full(path).join("Chart.lock")));
        lock.as_ref().unwrap_or(chart).list("dependencies").iter().all(|wanted| {
            let name = wanted.text("name");
            let archive = format!("{name}-{}.tgz", wanted.plain("version"));
            let downloaded = self.copies.top.join(path).join("charts").join(&archive);
            let is_real = downloaded
                .canonicalize()
                .is_ok_and(|real| self.copies.top.canonicalize().is_ok_and(|top| real.starts_with(top)));
            let is_remote = is_real && !archive.contains('/') && !wanted.text("repository").starts_with("file:");
            let mut present = fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.file_name());
            present.any(|file| file == name || file.to_string_lossy().starts_with(&format!("{name}-")))
                || (is_remote
                    && fs::create_dir_all(&folder).and_then(|()| fs::copy(downloaded, folder.join(archive))).is_ok())
        })
    }
}

fn without_origin(node: Node) -> Node {
    let mut tree = Pruned::new(node);
    tree.remove(&Vec::from_iter(parse_path(ORIGIN)));
    tree.root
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
