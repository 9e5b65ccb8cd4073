//! Plays the recorded image commands: `docker tag`, `rmi`, `image prune`, `save`, `load` and others
//! on a [`Store`], with what the client prints.

use clustersim_base::{Digest, SortedMap, SortedSet};
use clustersim_objects::image_reference;
use serde_json::Value;

use super::builds::Engine;
use super::shell::Interpreter;
use crate::build::dockerfile::{Lexer, Quotes, Variable};
use crate::build::files::{Layer, digest_texts};
use crate::build::runner::{Execution, Runner};
use crate::build::store::{Removed, Store, Stored, Use, chains};
use crate::build::{Builder, Options, Release};

/// The Dockerfiles of the cases. The recording does not have them: these make the same layers.
const DOCKERFILES: [(&str, &str); 4] = [
    ("one.df", "FROM base:1\nCOPY big /big\nRUN echo 1 > /1\n"),
    ("two.df", "FROM base:1\nCOPY big /big\nRUN echo 22 > /2\nCMD [\"x\"]\n"),
    ("three.df", "FROM base:1\nCOPY big /big\nRUN echo 3 > /3\n"),
    ("scr.df", "FROM scratch\nADD root /\n"),
];

/// The answer of the client.
#[derive(Default)]
struct Answer {
    status: i64,
    stdout: Vec<String>,
    stderr: String,
}

impl Answer {
    fn lines(stdout: Vec<String>) -> Answer {
        Answer { stdout, ..Answer::default() }
    }

    fn error(stderr: impl Into<String>) -> Answer {
        Answer { status: 1, stdout: Vec::new(), stderr: stderr.into() }
    }
}

/// What a container of a case wrote.
struct Container {
    name: String,
    labels: Vec<String>,
    written: u64,
    volumes: SortedMap<String, u64>,
}

struct Host {
    engine: Engine,
    containers: SortedMap<String, Container>,
    volumes: SortedMap<String, u64>,
    saved: Vec<(Option<String>, Digest, Stored)>,
}

fn short(id: Digest) -> String {
    id.to_string()[..12].to_owned()
}

/// Bytes as Docker prints them: with this many digits, in units of 1000.
fn human(size: u64, digits: usize) -> String {
    let (mut value, mut units) = (size as f64, ["B", "kB", "MB", "GB"].iter());
    let mut unit = units.next().expect("there are units");
    while value >= 1000.0 {
        value /= 1000.0;
        unit = units.next().expect("images are smaller");
    }
    let whole = value.trunc().to_string().len();
    let text = format!("{value:.*}", digits.saturating_sub(whole));
    let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    format!("{text}{unit}")
}

impl Host {
    fn new() -> Host {
        let mut engine = Engine::new(Builder::Classic);
        let big = engine.blobs.file(&vec![7; 1 << 20]);
        engine.files.insert("big".to_owned(), big);
        // The files of the base image as one file of the same size.
        let root = engine.blobs.file(&vec![0; 1_982_645]);
        engine.files.insert("root".to_owned(), root);
        Host { engine, containers: SortedMap::new(), volumes: SortedMap::new(), saved: Vec::new() }
    }

    fn store(&mut self) -> &mut Store {
        &mut self.engine.store
    }

    fn find(&self, name: &str) -> Option<Digest> {
        let name = name.strip_prefix("sha256:").unwrap_or(name);
        let store = &self.engine.store;
        let by_id = || store.images.keys().find(|id| name.len() >= 4 && id.to_string().starts_with(name)).copied();
        store.names.get(&image_reference::normal(name)).copied().or_else(by_id)
    }

    /// Runs a command line. `$(...)` is replaced by the output of the command in it.
    fn run(&mut self, command: &str) -> Result<Answer, String> {
        let script = command.strip_prefix("sh -c \"").and_then(|script| script.strip_suffix('"'));
        let mut command = script.unwrap_or(command).to_owned();
        while let Some((start, end)) =
            command.find("$(").and_then(|start| Some((start, start + command[start..].find(')')?)))
        {
            let inner = self.run(&command[start + 2..end])?;
            command.replace_range(start..=end, &inner.stdout.join(" "));
        }
        let words = Lexer { escape: '\\', quotes: Quotes::Remove }.words(&command, &|_| Variable::Unknown)?;
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let unknown = || Err(format!("unknown command: {command}"));
        let Some((&"docker", rest)) = words.split_first() else { return unknown() };
        match rest {
            ["build", rest @ ..] => self.build(rest),
            ["tag", from, to] => Ok(self.tag(from, to)),
            ["rmi", rest @ ..] => Ok(self.remove(rest)),
            ["images", rest @ ..] => Ok(self.images(rest)),
            ["image", "inspect", rest @ ..] => Ok(self.inspect(rest)),
            ["image", "prune", rest @ ..] => Ok(self.prune(rest)),
            ["system", "prune", rest @ ..] => {
                self.remove_containers(|_, running| !running);
                let images = self.prune(rest).stdout;
                Ok(Answer::lines(images))
            }
            ["system", "df"] => Ok(Answer::lines(self.usage())),
            ["system", "df", "-v"] => Ok(Answer::lines(self.usage_of_images())),
            ["save", rest @ ..] => Ok(self.save(rest)),
            ["load", ..] => Ok(self.load()),
            ["import", .., name] => {
                // The files of the base image again, without configuration.
                let image = self.engine.store.images.values().min_by_key(|image| image.created).cloned();
                let id = self.store().add(image.ok_or("no image")?);
                self.store().names.insert(image_reference::normal(name), id);
                Ok(Answer::lines(vec![format!("sha256:{}", short(id))]))
            }
            ["run", rest @ ..] => self.start(rest),
            ["start", name] => Ok(Answer::lines(vec![(*name).to_owned()])),
            ["inspect", "-f", "{{.Image}}", name] => {
                let (id, _) = self.containers.iter().find(|(_, one)| one.name == *name).ok_or("no such container")?;
                let usage = self.engine.store.uses.iter().find(|usage| usage.container == *id);
                Ok(Answer::lines(usage.iter().map(|usage| format!("sha256:{}", short(usage.image))).collect()))
            }
            ["commit", name, ..] => Ok(self.commit(name)),
            ["rm", rest @ ..] => {
                let names: Vec<&str> = rest.iter().copied().filter(|name| !name.starts_with('-')).collect();
                self.remove_containers(|container, _| names.contains(&container.name.as_str()));
                Ok(Answer::lines(names.into_iter().map(str::to_owned).collect()))
            }
            ["container", "prune", rest @ ..] => Ok(self.prune_containers(rest)),
            ["volume", "prune", ..] => {
                let used: SortedSet<&String> = self.containers.values().flat_map(|one| one.volumes.keys()).collect();
                let gone: Vec<String> = self.volumes.keys().filter(|name| !used.contains(name)).cloned().collect();
                let freed: u64 = gone.iter().filter_map(|name| self.volumes.remove(name)).sum();
                Ok(Answer::lines(pruned("Deleted Volumes:", gone, freed)))
            }
            ["ps", "-a", "--format", "{{.Names}}"] => {
                Ok(Answer::lines(self.containers.values().map(|container| container.name.clone()).collect()))
            }
            ["ps", ..] => Ok(self.list_containers(rest.contains(&"-as"))),
            _ => unknown(),
        }
    }

    fn build(&mut self, words: &[&str]) -> Result<Answer, String> {
        let value = |flag: &str| words.iter().position(|word| *word == flag).and_then(|at| words.get(at + 1));
        let (Some(file), Some(name)) = (value("-f"), value("-t")) else { return Err("no -f and -t".to_owned()) };
        let (_, text) = DOCKERFILES.iter().find(|(name, _)| name == file).ok_or(format!("no file {file}"))?;
        let no_cache = words.contains(&"--no-cache");
        let options = Options { builder: Builder::Classic, release: Release::Docker20, no_cache, ..Options::default() };
        let (built, _) = self.engine.build(text, &options);
        let image = built.map_err(|failure| failure.fault.message)?.image.ok_or("no image")?;
        self.store().names.insert((*name).to_owned(), image.id);
        Ok(Answer::lines(vec![format!("sha256:{}", short(image.id))]))
    }

    fn tag(&mut self, from: &str, to: &str) -> Answer {
        if let Err(error) = image_reference::check(to) {
            return Answer::error(format!("Error parsing reference: {to:?} is not a valid repository/tag: {error}"));
        }
        let Some(id) = self.find(from) else {
            return Answer::error(format!("Error response from daemon: No such image: {from}"));
        };
        self.store().names.insert(image_reference::normal(to), id);
        Answer::default()
    }

    fn remove(&mut self, words: &[&str]) -> Answer {
        let (flags, names): (Vec<&str>, Vec<&str>) = words.iter().partition(|word| word.starts_with('-'));
        let (force, prune) = (flags.contains(&"-f"), !flags.contains(&"--no-prune"));
        let mut answer = Answer::default();
        for name in names {
            let Some(id) = self.find(name) else { return Answer::error(format!("Error: No such image: {name}")) };
            let by_name = self.store().names.contains_key(&image_reference::normal(name));
            let removed = match by_name {
                true => self.store().remove_name(&image_reference::normal(name), force, prune),
                false => self.store().remove_image(id, force, prune),
            };
            match removed {
                Ok(removed) => answer.stdout.extend(removed.iter().map(|removed| line(removed, true))),
                Err(conflict) => {
                    return Answer::error(format!("Error response from daemon: {}", conflict.text(&short)));
                }
            }
        }
        answer
    }

    /// Images with their names, the newest first. Intermediate ones only with `all`.
    fn listed(&self, all: bool) -> Vec<(Digest, String)> {
        let store = &self.engine.store;
        let mut ids: Vec<Digest> = store.images.keys().copied().collect();
        ids.sort_by_key(|id| std::cmp::Reverse(store.images[id].created));
        let of = |id: Digest| {
            let names = store.names_of(id);
            let hidden = names.is_empty() && store.has_children(id) && !all;
            let none = (names.is_empty() && !hidden).then(|| "<none>:<none>".to_owned());
            names.into_iter().map(str::to_owned).chain(none).map(move |name| (id, name)).collect::<Vec<_>>()
        };
        ids.into_iter().flat_map(of).collect()
    }

    fn images(&self, words: &[&str]) -> Answer {
        let mut listed = self.listed(words.contains(&"-a"));
        if words.contains(&"dangling=true") {
            listed.retain(|(_, name)| name.starts_with('<'));
        }
        if let Some(name) =
            words.iter().find(|word| !word.starts_with('-') && word.contains(':') && !word.contains("{{"))
        {
            listed.retain(|(_, own)| own == name);
        }
        let format = words.iter().position(|word| *word == "--format").and_then(|at| words.get(at + 1));
        let format = format.copied().unwrap_or("{{.ID}}");
        let long = if words.contains(&"--no-trunc") { "sha256:" } else { "" };
        let line = |(id, name): &(Digest, String)| {
            let (repository, tag) = name.rsplit_once(':').expect("names have tags");
            let size = self.engine.store.images[id].files.size().0;
            let text = format.replace("{{.Repository}}", repository).replace("{{.Tag}}", tag);
            let text = text.replace("{{.ID}}", &format!("{long}{}", short(*id))).replace("{{.CreatedAt}}", "TIME");
            text.replace("{{.Size}}", &human(size, 3))
        };
        Answer::lines(listed.iter().map(line).collect())
    }

    fn inspect(&self, words: &[&str]) -> Answer {
        let mut answer = Answer::default();
        let template = words.iter().find(|word| word.contains("{{")).copied().unwrap_or_default();
        for name in words.iter().filter(|word| !word.starts_with('-') && !word.contains("{{")) {
            let Some(id) = self.find(name) else {
                let stderr = format!("Error: No such image: {name}");
                return Answer { status: 1, stdout: vec!["[]".to_owned()], stderr };
            };
            let image = &self.engine.store.images[&id];
            let parent = image.parent.map_or_else(String::new, |parent| format!("sha256:{}", short(parent)));
            let layers: Vec<String> =
                image.files.layers.iter().map(|layer| format!("sha256:{}", short(layer.identity()))).collect();
            let config = &image.metadata.config;
            let fields = [
                ("{{.Id}}", format!("sha256:{}", short(id))),
                ("{{.Parent}}", parent),
                ("{{.RootFS.Layers}}", format!("[{}]", layers.join(" "))),
                ("{{len .RootFS.Layers}}", layers.len().to_string()),
                ("{{.Size}}", image.files.size().0.to_string()),
                ("{{.RepoTags}}", format!("[{}]", self.engine.store.names_of(id).join(" "))),
                ("{{.Created}}", "TIME".to_owned()),
                ("{{.Config.Env}}", format!("[{}]", config.env.join(" "))),
                ("{{.Config.Cmd}}", format!("[{}]", config.cmd.join(" "))),
                (
                    "{{json .Config.Env}}",
                    if config.env.is_empty() { "null".to_owned() } else { serde_json::json!(config.env).to_string() },
                ),
            ];
            answer
                .stdout
                .push(fields.iter().fold(template.to_owned(), |text, (field, value)| text.replace(field, value)));
        }
        answer
    }

    fn prune(&mut self, words: &[&str]) -> Answer {
        let all = words.iter().any(|word| word.starts_with('-') && !word.starts_with("--") && word.contains('a'));
        // All images of a case are younger than an hour.
        let recent = words.iter().any(|word| word.starts_with("until="));
        let (removed, freed) = if recent { (Vec::new(), 0) } else { self.store().prune(all) };
        Answer::lines(pruned("Deleted Images:", removed.iter().map(|removed| line(removed, false)).collect(), freed))
    }

    fn save(&mut self, words: &[&str]) -> Answer {
        let names: Vec<&str> =
            words.iter().copied().filter(|word| !word.starts_with('-') && *word != "<path>").collect();
        self.saved.clear();
        for name in names {
            let Some(id) = self.find(name) else {
                return Answer::error(format!("Error response from daemon: reference does not exist: {name}"));
            };
            let named =
                self.store().names.contains_key(&image_reference::normal(name)).then(|| image_reference::normal(name));
            // The file has no parents.
            let image = Stored { parent: None, command: String::new(), ..self.store().images[&id].clone() };
            self.saved.push((named, id, image));
        }
        Answer::default()
    }

    fn load(&mut self) -> Answer {
        let mut answer = Answer::default();
        for (name, id, image) in std::mem::take(&mut self.saved) {
            self.store().images.entry(id).or_insert(image);
            let Some(name) = name else {
                answer.stdout.push(format!("Loaded image ID: sha256:{}", short(id)));
                continue;
            };
            if let Some(old) = self.store().names.insert(name.clone(), id).filter(|old| *old != id) {
                let rest = format!("renaming the old one with ID sha256:{} to empty string", short(old));
                answer.stdout.push(format!("The image {name} already exists, {rest}"));
            }
            answer.stdout.push(format!("Loaded image: {name}"));
        }
        answer
    }

    /// Runs a container. Its command ends at once, unless it sleeps.
    fn start(&mut self, words: &[&str]) -> Result<Answer, String> {
        let (mut name, mut labels, mut mount, mut detached) = (String::new(), Vec::new(), None, false);
        let mut rest = words.iter();
        let image = loop {
            let word = *rest.next().ok_or("no image")?;
            let mut value = || rest.next().copied().unwrap_or_default();
            match word {
                "-d" => detached = true,
                "--name" => value().clone_into(&mut name),
                "--label" => labels.push(value().to_owned()),
                "--network" => drop(value()),
                "-v" => mount = value().split_once(':'),
                word if word.starts_with('-') => return Err(format!("unknown flag {word}")),
                word => break word,
            }
        };
        let command: Vec<String> = rest.map(|word| (*word).to_owned()).collect();
        let id = self.find(image).ok_or(format!("no image {image}"))?;
        let files = self.engine.store.images[&id].files.clone();
        let mut runner = Interpreter { blobs: &self.engine.blobs, unknown: Vec::new() };
        let execution = Execution {
            words: &command,
            variables: &[],
            user: "",
            working_dir: "/",
            files: &files,
            mounts: &[],
            builder: Builder::Classic,
            stage: 0,
            key: Digest::default(),
        };
        let layer = runner.run(&execution).layer;
        let inside = |path: &str| mount.is_some_and(|(_, target)| path.starts_with(target.trim_start_matches('/')));
        let size = |in_volume: bool| -> u64 {
            let files = layer.changes.iter().filter(|(path, _)| inside(path) == in_volume);
            files.filter_map(|(_, entry)| entry.as_ref()?.size()).sum()
        };
        let volumes: SortedMap<String, u64> =
            mount.iter().map(|(volume, _)| ((*volume).to_owned(), size(true))).collect();
        self.volumes.extend(volumes.clone());
        let container = short(digest_texts([name.as_str(), "container"]));
        let running = command.join(" ").contains("sleep");
        let layers = chains(&files).into_iter().map(|(chain, _)| chain).collect();
        self.store().uses.push(Use { container: container.clone(), image: id, running, layers });
        let written = size(false);
        self.containers.insert(container.clone(), Container { name, labels, written, volumes });
        Ok(Answer::lines(if detached { vec![container] } else { Vec::new() }))
    }

    fn remove_containers(&mut self, fits: impl Fn(&Container, bool) -> bool) -> Vec<String> {
        let uses = self.store().uses.clone();
        let gone = uses.iter().filter(|usage| fits(&self.containers[&usage.container], usage.running));
        let gone: Vec<String> = gone.map(|usage| usage.container.clone()).collect();
        self.store().uses.retain(|usage| !gone.contains(&usage.container));
        self.containers.retain(|container, _| !gone.contains(container));
        gone
    }

    fn prune_containers(&mut self, words: &[&str]) -> Answer {
        let label = words.iter().find_map(|word| word.strip_prefix("label="));
        let recent = words.iter().any(|word| word.starts_with("until="));
        let sizes: SortedMap<String, u64> = self.containers.iter().map(|(id, one)| (id.clone(), one.written)).collect();
        let fits = |one: &Container, running: bool| {
            !running && !recent && label.is_none_or(|label| one.labels.iter().any(|own| own == label))
        };
        let gone = self.remove_containers(fits);
        let freed = gone.iter().map(|id| sizes[id]).sum();
        Answer::lines(pruned("Deleted Containers:", gone, freed))
    }

    fn commit(&mut self, name: &str) -> Answer {
        let container = self.containers.iter().find(|(_, container)| container.name == name).map(|(id, _)| id.clone());
        let usage = self.engine.store.uses.iter().find(|usage| Some(&usage.container) == container.as_ref());
        let image = usage.map(|usage| usage.image).unwrap_or_default();
        if self.engine.store.images.contains_key(&image) {
            return Answer::default();
        }
        let id = short(image);
        Answer::error(format!(
            "Error response from daemon: failed to get digest sha256:{id}: open <path>: no such file or directory"
        ))
    }

    fn list_containers(&self, with_size: bool) -> Answer {
        let store = &self.engine.store;
        let line = |usage: &Use| {
            let container = &self.containers[&usage.container];
            let size = store.images.get(&usage.image).map_or(0, |image| image.files.size().0);
            if with_size {
                let total = human(size + container.written, 3);
                return format!("{} {} (virtual {total})", container.name, human(container.written, 3));
            }
            let image =
                store.names_of(usage.image).first().map_or_else(|| short(usage.image), |name| (*name).to_owned());
            let status = if usage.running { "Up AGO" } else { "Exited (0) AGO" };
            format!("{} {image} {status}", container.name)
        };
        Answer::lines(store.uses.iter().rev().map(line).collect())
    }

    /// The layers of an image with their sizes, by chain.
    fn layers(&self, image: Digest) -> SortedMap<Digest, u64> {
        let size = |layer: &Layer| layer.size().unwrap_or(0);
        chains(&self.engine.store.images[&image].files).iter().map(|(chain, layer)| (*chain, size(layer))).collect()
    }

    /// The bytes that an image shares with other images of the list, and those that it does not.
    fn shared(&self, image: Digest, listed: &SortedSet<Digest>) -> (u64, u64) {
        let others: SortedSet<Digest> =
            listed.iter().filter(|other| **other != image).flat_map(|other| self.layers(*other).into_keys()).collect();
        let own = self.layers(image);
        let shared = own.iter().filter(|(chain, _)| others.contains(chain)).map(|(_, size)| size).sum();
        (shared, own.values().sum::<u64>() - shared)
    }

    fn usage(&self) -> Vec<String> {
        let store = &self.engine.store;
        let listed: SortedSet<Digest> = self.listed(false).into_iter().map(|(id, _)| id).collect();
        let layers: SortedMap<Digest, u64> = store.images.keys().flat_map(|id| self.layers(*id)).collect();
        let total: u64 = layers.values().sum();
        let used: SortedSet<Digest> =
            store.uses.iter().map(|usage| usage.image).filter(|id| listed.contains(id)).collect();
        let in_use: u64 = used.iter().map(|id| self.shared(*id, &listed).1).sum();
        let row = |name: &str, count: usize, active: usize, size: u64, free: u64| {
            let share = (free * 100).checked_div(size).map_or_else(String::new, |share| format!(" ({share}%)"));
            format!("{name} {count} {active} {} {}{share}", human(size, 4), human(free, 4))
        };
        let running = store.uses.iter().filter(|usage| usage.running).count();
        let written: u64 = self.containers.values().map(|container| container.written).sum();
        let kept: u64 =
            store.uses.iter().filter(|usage| usage.running).map(|one| self.containers[&one.container].written).sum();
        let mounted: SortedSet<&String> =
            self.containers.values().flat_map(|container| container.volumes.keys()).collect();
        let volumes: u64 = self.volumes.values().sum();
        let free: u64 = self.volumes.iter().filter(|(name, _)| !mounted.contains(name)).map(|(_, size)| size).sum();
        vec![
            "TYPE TOTAL ACTIVE SIZE RECLAIMABLE".to_owned(),
            row("Images", listed.len(), used.len(), total, total - in_use),
            row("Containers", store.uses.len(), running, written, written - kept),
            row("Local Volumes", self.volumes.len(), mounted.len(), volumes, free),
            row("Build Cache", 0, 0, 0, 0),
        ]
    }

    fn usage_of_images(&self) -> Vec<String> {
        // An image with several names has one row.
        let mut listed = self.listed(false);
        listed.dedup_by_key(|(id, _)| *id);
        let all: SortedSet<Digest> = listed.iter().map(|(id, _)| *id).collect();
        let line = |(id, name): &(Digest, String)| {
            let (shared, own) = self.shared(*id, &all);
            let count = self.engine.store.uses.iter().filter(|usage| usage.image == *id).count();
            let (shared, own, total) = (human(shared, 4), human(own, 4), human(shared + own, 4));
            format!("{} {} AGO {total} {shared} {own} {count}", name.replace(':', " "), short(*id))
        };
        let head = "REPOSITORY TAG IMAGE ID CREATED SIZE SHARED SIZE UNIQUE SIZE CONTAINERS".to_owned();
        ["Images space usage:".to_owned(), head].into_iter().chain(listed.iter().map(line)).collect()
    }
}

/// A line of `docker rmi` or `docker image prune`.
fn line(removed: &Removed, capital: bool) -> String {
    let text = match removed {
        Removed::Name(name) => format!("Untagged: {name}"),
        Removed::Image(id) | Removed::Layer(id) => format!("Deleted: sha256:{}", short(*id)),
    };
    if capital { text } else { text.replace("Untagged", "untagged").replace("Deleted", "deleted") }
}

fn pruned(title: &str, removed: Vec<String>, freed: u64) -> Vec<String> {
    let head = (!removed.is_empty()).then(|| title.to_owned());
    head.into_iter().chain(removed).chain([format!("Total reclaimed space: {}", human(freed, 4))]).collect()
}

/// Plays a case and returns all differences.
pub fn play(case: &Value) -> Vec<String> {
    let mut host = Host::new();
    let mut ids = Ids::default();
    let mut differences = Vec::new();
    for step in case["steps"].as_array().into_iter().flatten() {
        let command = step["command"].as_str().unwrap_or_default();
        let answer = match host.run(command) {
            Ok(answer) => answer,
            Err(error) => {
                differences.push(error);
                break;
            }
        };
        let lines = |value: &Value| -> Vec<String> {
            let lines = value.as_array().into_iter().flatten().filter_map(Value::as_str);
            // The tables of containers and volumes are not about images.
            lines.take_while(|line| !line.starts_with("Containers space")).map(str::to_owned).collect()
        };
        let mut wanted = lines(&step["stdout"]);
        let mut found = answer.stdout;
        // What a container prints is not part of these cases.
        let errors = if command.starts_with("docker run") { "" } else { step["stderr"].as_str().unwrap_or_default() };
        wanted.push(errors.to_owned());
        found.push(answer.stderr);
        if answer.status != step["rc"].as_i64().unwrap_or_default() || !ids.same(&wanted, &found) {
            differences.push(format!("{command}: {found:?}, expected {wanted:?}"));
        }
    }
    differences
}

/// Compares texts whose ids differ: each recorded id stands for one of ours.
#[derive(Default)]
struct Ids(SortedMap<String, String>);

impl Ids {
    /// Whether the lines agree in any order: images of the same second have none.
    fn same(&mut self, wanted: &[String], found: &[String]) -> bool {
        let mut wanted: Vec<Vec<String>> =
            wanted.iter().map(|line| words(line)).filter(|line| !line.is_empty()).collect();
        let mut found: Vec<Vec<String>> =
            found.iter().map(|line| words(line)).filter(|line| !line.is_empty()).collect();
        // Lines with known ids first: they leave fewer choices for the others.
        wanted.sort_by_key(|line| line.iter().any(|word| is_id(word) && !self.0.contains_key(word)));
        let all = wanted.len() == found.len();
        all && wanted.iter().all(|line| {
            let Some(at) = found.iter().position(|other| self.fits(line, other)) else { return false };
            let other = found.remove(at);
            self.0.extend(line.iter().cloned().zip(other).filter(|(word, _)| is_id(word)));
            true
        })
    }

    fn fits(&self, wanted: &[String], found: &[String]) -> bool {
        let same = |(wanted, found): (&String, &String)| match self.0.get(wanted) {
            Some(known) => known == found,
            None if is_id(wanted) => is_id(found) && !self.0.values().any(|known| known == found),
            None => wanted == found,
        };
        wanted.len() == found.len() && wanted.iter().zip(found).all(same)
    }
}

fn is_id(word: &str) -> bool {
    word.len() == 12 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Splits a line into ids and other words, without times.
fn words(line: &str) -> Vec<String> {
    let mut plain = Vec::new();
    let line = line.replace("Less than a second ago", "AGO").replace("Less than a second", "AGO");
    let mut rest = line.split(' ');
    while let Some(word) = rest.next() {
        let is_date = word.len() == 10 && word.split('-').map(str::len).eq([4, 2, 2]);
        match word {
            // `2026-11-23 18:24:15 +0000 UTC`
            _ if is_date => {
                plain.push("TIME");
                rest.nth(2);
            }
            _ if word.starts_with("created=") => plain.push("created=TIME"),
            _ => plain.push(word),
        }
    }
    let mut words = Vec::new();
    for word in plain.join(" ").split([' ', ':', '=', '[', ']']).filter(|word| !word.is_empty()) {
        match word {
            "ago" | "AGO" => {
                let first = words.iter().rposition(|word: &String| word.bytes().all(|byte| byte.is_ascii_digit()));
                if word == "ago" {
                    words.truncate(first.unwrap_or(words.len()));
                }
                words.push("AGO".to_owned());
            }
            _ => words.push(word.to_owned()),
        }
    }
    words
}
