//! Runs a recorded case: a build, a change, and the next build.

use std::path::Path;

use clustersim_base::{Digest, SortedMap};
use serde_json::{Value, json};

use super::shell::{Blobs, Interpreter, Shell};
use crate::build::buildkit::{self, Cache};
use crate::build::classic;
use crate::build::config::Config;
use crate::build::context::{Context, begin_sum};
use crate::build::disk::ignore_files;
use crate::build::dockerfile::{Lexer, Quotes, Variable, parse, parse_named};
use crate::build::evaluate::Metadata;
use crate::build::files::{Contents, Entry, Layer, Node, Snapshot, Tree, clean, is_within};
use crate::build::ignore::Ignore;
use crate::build::outcome::{Built, Failure, Image, Kind, Step};
use crate::build::runner::{Bases, Execution, Sources};
use crate::build::stages::title;
use crate::build::store::{Store, Stored};
use crate::build::{Builder, Options, Release, config::History};

/// The size of the image on which all cases build.
const BASE_SIZE: u64 = 1_982_645;

/// The engine of a case: its images, and the files that its builds read.
pub struct Engine {
    pub blobs: Blobs,
    pub store: Store,
    cache: Cache,
    /// The files of the context. `COPY .` also copies the Dockerfile.
    pub files: SortedMap<String, Entry>,
    builder: Builder,
    /// The caches within images.
    inline: SortedMap<Digest, Cache>,
    /// The image in the file of `docker save`, with its name and id.
    saved: Option<(String, Digest, Stored)>,
}

impl Engine {
    pub fn new(builder: Builder) -> Engine {
        let blobs = Blobs::default();
        let mut files = Tree::new();
        for folder in ["bin", "etc", "tmp"] {
            files.insert(folder.to_owned(), Entry::FOLDER);
        }
        let accounts = b"root:x:0:0:root:/:/bin/sh\napp:x:1000:1000:app:/:/bin/sh\n";
        files.insert("etc/passwd".to_owned(), blobs.file(accounts));
        files.insert("etc/group".to_owned(), blobs.file(b"root:x:0:\napp:x:1000:\n"));
        let changes = files.into_iter().map(|(path, entry)| (path, Some(entry))).collect();
        let layer = Layer { changes, size: Some(BASE_SIZE), ..Layer::default() };
        let mut store = Store::default();
        let files = Snapshot { layers: vec![layer.into()] };
        let base = store.add(Stored { history: vec![History::default()], files, ..Stored::default() });
        store.names.insert("base:1".to_owned(), base);
        Engine {
            blobs,
            store,
            cache: Cache::default(),
            files: SortedMap::new(),
            builder,
            inline: SortedMap::new(),
            saved: None,
        }
    }

    /// The context without what `.dockerignore` leaves out.
    fn context(&self, options: &Options, name: &str) -> Context {
        let text = |path: &str| match self.files.get(path).map(|entry| &entry.node) {
            Some(Node::File { content, .. }) => {
                let bytes = self.blobs.bytes(*content);
                String::from_utf8(bytes.unwrap_or_default()).expect("the file is text")
            }
            _ => String::new(),
        };
        let files = ignore_files(Path::new(""), Path::new(name), options.builder);
        let rules = files.iter().filter_map(|path| path.to_str()).find(|path| self.files.contains_key(*path));
        let ignore = Ignore::parse(&rules.map(text).unwrap_or_default()).expect("the file is valid");
        let with_sum = |(path, entry): (&String, &Entry)| {
            let mut sum = begin_sum(path, entry, "");
            if let Node::File { content, .. } = entry.node {
                sha2::Digest::update(&mut sum, self.blobs.bytes(content).expect("known"));
            }
            (path.clone(), (entry.clone(), sha2::Digest::finalize(sum).into()))
        };
        Context::sent(self.files.iter().map(with_sum).collect(), &ignore.of((options.builder, options.release)))
    }

    /// Builds an image. Commands that the shell does not know are returned.
    pub fn build(&mut self, dockerfile: &str, options: &Options) -> (Result<Built, Failure>, Vec<String>) {
        self.build_named(dockerfile, "Dockerfile", options)
    }

    fn build_named(
        &mut self,
        dockerfile: &str,
        name: &str,
        options: &Options,
    ) -> (Result<Built, Failure>, Vec<String>) {
        let context = self.context(options, name);
        let file = match parse_named(dockerfile, name, (options.builder, options.release)) {
            Ok(file) => file,
            Err(fault) => return (Err(Failure { fault, status: 1, steps: Vec::new() }), Vec::new()),
        };
        let mut runner = Interpreter { blobs: &self.blobs, unknown: Vec::new() };
        // The classic builder changes the images while it reads them.
        let bases = KnownBases(self.store.clone());
        let sources = Sources { file: &file, options, context: &context, contents: &self.blobs, bases: &bases };
        for name in &options.cache_from {
            let cache = self.store.names.get(name).and_then(|id| self.inline.get(id));
            cache.into_iter().for_each(|cache| self.cache.import(cache));
        }
        let built = match self.builder {
            Builder::Classic => classic::build(&sources, &mut self.store, &mut runner),
            Builder::BuildKit => buildkit::build(&sources, &mut self.cache, &mut runner),
        };
        if let Ok(Built { image: Some(image), .. }) = &built
            && options.argument(buildkit::INLINE_CACHE).is_some()
        {
            self.inline.insert(image.id, self.cache.only(&image.results));
        }
        (built, runner.unknown)
    }

    /// Stores the image of a build under a name.
    pub fn name(&mut self, name: &str, image: &Image) {
        if self.builder == Builder::BuildKit && !self.store.images.contains_key(&image.id) {
            let stored = Stored {
                metadata: Metadata { config: image.config.clone(), ..Metadata::default() },
                history: image.history.clone(),
                files: image.files.clone(),
                ..Stored::default()
            };
            self.store.images.insert(image.id, stored);
        }
        self.store.names.insert(name.to_owned(), image.id);
    }

    /// Runs a command of the client between two builds.
    fn command(&mut self, command: &str) -> Result<(), String> {
        let words: Vec<&str> = command.split(' ').collect();
        match words.as_slice() {
            ["sleep", _] | ["touch", ..] => {}
            ["chmod", mode, path] => {
                // The recording hides absolute paths. All such cases have this file.
                let path = if *path == "<path>" { "a.txt" } else { path };
                let entry = self.files.get_mut(path).ok_or("no such file")?;
                entry.mode = u32::from_str_radix(mode, 8).unwrap_or(entry.mode | 0o111);
            }
            ["mv", from, to] => {
                let entry = self.files.remove(*from).ok_or("no such file")?;
                self.files.insert((*to).to_owned(), entry);
            }
            ["rm" | "rmdir", .., path] => write(self, &clean(path), &Value::Null, false),
            ["mkdir", .., path] => write(self, &clean(path), &json!({"dir": 1}), false),
            ["ln", _, target, path] => write(self, &clean(path), &json!({"link": target}), false),
            // The client makes root the owner of all files.
            ["chown", ..] => {}
            ["docker", "tag", from, to] => {
                let id = *self.store.names.get(*from).ok_or("no such image")?;
                self.store.names.insert((*to).to_owned(), id);
            }
            // The same layer again, as another image.
            ["docker", "import", .., name] => {
                let base = self.store.names.get("base:1").ok_or("no base image")?;
                let id = self.store.add(self.store.images[base].clone());
                self.store.names.insert((*name).to_owned(), id);
            }
            ["docker", "builder", "prune", ..] => self.cache.clear(),
            ["docker", "save", .., name] => {
                let id = self.store.names[*name];
                // The file has no parents.
                let image = Stored { parent: None, command: String::new(), ..self.store.images[&id].clone() };
                self.saved = Some(((*name).to_owned(), id, image));
            }
            ["docker", "load", ..] => {
                let (name, id, image) = self.saved.take().ok_or("nothing was saved")?;
                self.store.images.entry(id).or_insert(image);
                self.store.names.insert(name, id);
            }
            ["docker", "rmi", flags @ .., name] => {
                let prune = !flags.contains(&"--no-prune");
                self.store.remove_name(name, false, prune).map_err(|conflict| format!("{conflict:?}"))?;
            }
            _ => return Err(format!("unknown command: {command}")),
        }
        Ok(())
    }
}

struct KnownBases(Store);

impl Bases for KnownBases {
    fn image(&self, name: &str) -> Stored {
        let latest = format!("{name}:latest");
        let id =
            self.0.names.get(name).or_else(|| self.0.names.get(&latest)).unwrap_or_else(|| panic!("no image {name}"));
        self.0.images[id].clone()
    }
}

/// Reads the arguments of `docker build`, and the name of the Dockerfile.
fn options(builder: Builder, arguments: &str) -> (Options, String) {
    let mut options = Options { builder, release: Release::Docker20, ..Options::default() };
    let mut file = "Dockerfile".to_owned();
    let lexer = Lexer { escape: '\\', quotes: Quotes::Remove };
    let words = lexer.words(arguments, &|_| Variable::Unknown).expect("the quotes are closed");
    let mut words = words.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let (flag, joined) = word.split_once('=').map_or((word, None), |(flag, value)| (flag, Some(value)));
        let mut value = || joined.or_else(|| words.next()).unwrap_or_else(|| panic!("{flag} has no value")).to_owned();
        let mut pair = || {
            let value = value();
            let (name, value) = value.split_once('=').unwrap_or((&value, ""));
            (name.to_owned(), value.to_owned())
        };
        match flag {
            "--build-arg" => options.arguments.push(pair()),
            "--label" => options.labels.push(pair()),
            "--target" => options.target = value(),
            "--no-cache" => options.no_cache = true,
            "--cache-from" => options.cache_from.push(value()),
            "-f" | "--file" => file = clean(&value()),
            "--platform" => options.platform = value(),
            // Limits of the containers of a build are no part of the cache's key.
            "--memory" | "-m" | "--memory-swap" | "--cpu-shares" | "-c" | "--cpu-quota" | "--cpu-period" => {
                drop(value())
            }
            "--network" | "--shm-size" | "--ulimit" | "--cpuset-cpus" | "--add-host" => drop(value()),
            "-t" | "--tag" | "--progress" | "--secret" | "--ssh" | "--iidfile" => drop(value()),
            "--pull" | "--force-rm" | "--rm" | "--compress" => {}
            other => panic!("unknown flag {other}"),
        }
    }
    (options, file)
}

/// Writes files of a case into the context.
fn write(engine: &mut Engine, path: &str, content: &Value, keeps_time: bool) {
    let entry = match content {
        Value::Null => {
            engine.files.retain(|file, _| !is_within(file, path));
            return;
        }
        Value::String(text) => engine.blobs.file(text.as_bytes()),
        Value::Object(fields) if fields.contains_key("dir") => Entry::FOLDER,
        Value::Object(fields) if fields.contains_key("link") => {
            let target = fields["link"].as_str().expect("a target").to_owned();
            Entry { node: Node::Link(target), mode: 0o777, uid: 0, gid: 0 }
        }
        Value::Object(fields) if fields.contains_key("tar") => {
            engine.blobs.file(&archive(fields["tar"].as_object().expect("files")))
        }
        Value::Object(fields) if fields.contains_key("mode") => {
            let mode = match &fields["mode"] {
                Value::String(mode) => u32::from_str_radix(mode, 8).expect("an octal number"),
                mode => u32::try_from(mode.as_u64().expect("a number")).expect("permission bits"),
            };
            let old = engine.files.get(path).cloned();
            let text = ["text", "content", "data"].iter().find_map(|name| fields.get(*name)?.as_str());
            let file = text.map(|text| engine.blobs.file(text.as_bytes())).or(old).expect("a content");
            Entry { mode, ..file }
        }
        other => panic!("unknown file {other}"),
    };
    let mut above = path;
    while let Some((folder, _)) = above.rsplit_once('/') {
        engine.files.entry(folder.to_owned()).or_insert(Entry::FOLDER);
        above = folder;
    }
    // BuildKit's client does not send a file again if its size and time are the same.
    let unsent = keeps_time && engine.builder == Builder::BuildKit;
    let same_size = engine.files.get(path).is_some_and(|old| old.size() == entry.size());
    if !(unsent && same_size) {
        engine.files.insert(path.to_owned(), entry);
    }
}

/// An archive as Python's `tarfile` writes it: that is how the recorded ones were made.
fn archive(files: &serde_json::Map<String, Value>) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, text) in files {
        let text = text.as_str().expect("a text").as_bytes();
        let mut header = tar::Header::new_ustar();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_entry_type(tar::EntryType::Regular);
        header.set_uid(0);
        header.set_gid(0);
        // 2024-01-01
        header.set_mtime(1_704_067_200);
        header.set_path(name).expect("the path is short");
        header.set_cksum();
        // Python ends the sum with a zero and a space.
        let sum = format!("{:06o}\0 ", header.cksum().expect("the sum is set"));
        header.as_old_mut().cksum.copy_from_slice(sum.as_bytes());
        archive.append(&header, text).expect("an archive in memory");
    }
    let mut bytes = archive.into_inner().expect("an archive in memory");
    bytes.resize(bytes.len().next_multiple_of(10_240), 0);
    bytes
}

/// Runs a case and returns all differences.
pub fn run_case(case: &Value) -> Vec<String> {
    let builder = if case["builder"] == "classic" { Builder::Classic } else { Builder::BuildKit };
    let mut engine = Engine::new(builder);
    let mut comparison = Comparison::default();
    write(&mut engine, "Dockerfile", &case["dockerfile"], false);
    for (path, content) in case["contextFiles"].as_object().into_iter().flatten() {
        write(&mut engine, path, content, false);
    }
    if let Some(before) = case["before"].as_array() {
        for command in before {
            if let Err(error) = prepare(&mut engine, command.as_str().unwrap_or_default()) {
                return vec![error];
            }
        }
    }
    let mut arguments = case["args"].as_str().unwrap_or_default().to_owned();
    for number in 1.. {
        let expected = &case[format!("build{number}")];
        if expected.is_null() {
            break;
        }
        if number > 1 {
            let name = if number == 2 { "change".to_owned() } else { format!("change{}", number - 1) };
            if let Err(error) = change(&mut engine, &case[name], &mut arguments) {
                comparison.differences.push(error);
                break;
            }
        }
        comparison.build = number;
        let (options, file) = options(builder, &arguments);
        let Some(Entry { node: Node::File { content, .. }, .. }) = engine.files.get(&file) else {
            return vec![format!("no file {file}")];
        };
        let text = engine.blobs.bytes(*content).expect("the text is known");
        let text = String::from_utf8(text).expect("the Dockerfile is text");
        let names: Vec<String> = match parse(&text, (builder, Release::Docker20)) {
            Ok(file) if file.stages.len() > 1 => {
                (0..file.stages.len()).map(|at| title(&file.stages, at) + " ").collect()
            }
            _ => vec![String::new()],
        };
        let (built, unknown) = engine.build_named(&text, &file, &options);
        if !unknown.is_empty() {
            comparison.differences.push(format!("the shell does not know {unknown:?}"));
        }
        match &built {
            Ok(built) => {
                comparison.steps(builder, &names, &built.steps, &expected["steps"]);
                comparison.expect("status", json!(0), &expected["rc"]);
                let warnings = expected["warnings"].as_array().cloned().unwrap_or_default();
                comparison.expect("warnings", json!(built.warnings), &json!(warnings));
                let image = built.image.as_ref().expect("the build made an image");
                engine.name(&format!("t:{number}"), image);
                comparison.image(image, expected, &options);
                comparison.content(&engine, image, &expected["check"], builder);
            }
            Err(failure) => {
                if builder == Builder::Classic {
                    comparison.steps(builder, &names, &failure.steps, &expected["steps"]);
                }
                comparison.expect("status", json!(failure.status), &expected["rc"]);
                let error = expected["error"].as_str().unwrap_or_default();
                if !error.contains(&failure.fault.message) {
                    comparison
                        .differences
                        .push(format!("the error is {:?}, expected {error:?}", failure.fault.message));
                }
            }
        }
    }
    comparison.differences
}

/// Runs `printf 'TEXT' > <path>; docker build -t NAME -f <path> .`
fn prepare(engine: &mut Engine, command: &str) -> Result<(), String> {
    let unknown = || format!("unknown command: {command}");
    let (text, build) = command.strip_prefix("printf '").and_then(|rest| rest.split_once("' >")).ok_or_else(unknown)?;
    let words: Vec<&str> = build.split(' ').collect();
    let name = words.iter().position(|word| *word == "-t").and_then(|at| words.get(at + 1)).ok_or_else(unknown)?;
    let options = Options { builder: engine.builder, release: Release::Docker20, ..Options::default() };
    let (built, _) = engine.build(&text.replace("\\n", "\n"), &options);
    let image = built.map_err(|failure| failure.fault.message)?.image.ok_or_else(unknown)?;
    let name = if name.contains(':') { (*name).to_owned() } else { format!("{name}:latest") };
    engine.name(&name, &image);
    Ok(())
}

fn change(engine: &mut Engine, change: &Value, arguments: &mut String) -> Result<(), String> {
    let keeps_time = change["keep_mtime"] == true;
    for (name, value) in change.as_object().into_iter().flatten() {
        match name.as_str() {
            "dockerfile" => write(engine, "Dockerfile", value, keeps_time),
            "args" => value.as_str().unwrap_or_default().clone_into(arguments),
            "files" => {
                for (path, content) in value.as_object().into_iter().flatten() {
                    write(engine, path, content, keeps_time);
                }
            }
            // Times are no part of any key.
            "touch" | "keep_mtime" => {}
            "remove" | "delete" => {
                let one = value.as_str().into_iter();
                for path in value.as_array().into_iter().flatten().filter_map(Value::as_str).chain(one) {
                    write(engine, path, &Value::Null, false);
                }
            }
            "chmod" => {
                for (path, mode) in value.as_object().into_iter().flatten() {
                    write(engine, path, &json!({"mode": mode}), false);
                }
            }
            "cmds" => {
                for command in value.as_array().into_iter().flatten() {
                    engine.command(command.as_str().unwrap_or_default())?;
                }
            }
            other => return Err(format!("unknown change: {other}")),
        }
    }
    Ok(())
}

/// Compares the builds of a case with the recording.
#[derive(Default)]
struct Comparison {
    build: usize,
    differences: Vec<String>,
    previous: Option<(Digest, Vec<[Digest; 2]>)>,
    /// Ids of images in the recording, with ours.
    ids: SortedMap<String, Digest>,
}

impl Comparison {
    fn expect(&mut self, what: &str, got: Value, want: &Value) {
        if got != *want {
            self.differences.push(format!("build {}: {what} is {got}, expected {want}", self.build));
        }
    }

    fn steps(&mut self, builder: Builder, names: &[String], steps: &[Step], expected: &Value) {
        let expected = expected.as_array().cloned().unwrap_or_default();
        if builder == Builder::Classic {
            let of = |step: &Step| json!([step.text, step.cached, step.ran, step.number, step.total]);
            let want =
                |step: &Value| json!([step["instruction"], step["cached"], step["ran"], step["step"], step["of"]]);
            self.expect("steps", steps.iter().map(of).collect(), &expected.iter().map(want).collect());
            for (step, want) in steps.iter().zip(&expected) {
                let Some(id) = want["image"].as_str() else { continue };
                let known = *self.ids.entry(id.to_owned()).or_insert(step.result);
                self.expect(&format!("image of step {}", step.number), json!(step.result == known), &json!(true));
            }
            return;
        }
        let width = |step: &Step| step.total.to_string().len();
        let of = |step: &Step| {
            let name = &names[step.stage];
            let title = format!("[{name}{:>2$}/{}] ", step.number, step.total, width(step));
            (title + &step.text, step.cached)
        };
        // BuildKit shows equal steps of several stages once.
        let mut got: Vec<(String, bool)> = steps.iter().filter(|step| step.kind != Kind::Base).map(of).collect();
        got.sort();
        let text = |step: &Value| (step["vertex"].as_str().unwrap_or_default().to_owned(), step["cached"] == true);
        let mut want: Vec<(String, bool)> =
            expected.iter().map(text).filter(|(name, _)| !name.contains("] FROM ")).collect();
        want.sort();
        self.expect("steps", json!(got), &json!(want));
    }

    fn image(&mut self, image: &Image, expected: &Value, options: &Options) {
        let inspect = &expected["inspect"];
        let config = serde_json::to_value(&image.config).expect("a configuration is JSON");
        self.expect("config", config, &inspect["config"]);
        let links = |entry: &Entry| match &entry.node {
            Node::Link(target) if options.builder == Builder::Classic => target.len() as u64,
            _ => 0,
        };
        let size = |layer: &Layer| layer.size().unwrap_or(0) + layer.changes.values().flatten().map(links).sum::<u64>();
        let sizes: Vec<u64> = image.files.layers.iter().map(|layer| size(layer)).collect();
        self.expect("size", json!(sizes.iter().sum::<u64>()), &inspect["size"]);
        self.expect(
            "layers",
            json!(image.files.layers.len()),
            &json!(inspect["layers"].as_array().map_or(0, Vec::len)),
        );

        let mut sizes = sizes.into_iter();
        let mut entry = |entry: &History| {
            let size = if entry.empty_layer { 0 } else { sizes.next().unwrap_or(0) };
            json!([entry.created_by, entry.empty_layer, size])
        };
        let history: Value = image.history.iter().map(&mut entry).collect();
        let want = expected["history"].as_array().cloned().unwrap_or_default();
        let want: Value =
            want.iter().map(|entry| json!([entry["created_by"], entry["empty_layer"], entry["size"]])).collect();
        self.expect("history", history, &want);

        // A `RUN` that ran again makes an equal layer if it ran within the same second.
        let layers: Vec<[Digest; 2]> =
            image.files.layers.iter().map(|layer| [layer.identity(), layer.digest()]).collect();
        if let Some((id, previous)) = self.previous.replace((image.id, layers.clone())) {
            if let Some(same) = expected["sameImageId"].as_bool() {
                self.expect("equality of images", json!(id == image.id), &json!(same));
            }
            if let Some(shared) = expected["sharedLayersWithPrevious"].as_u64() {
                let equal = |by: usize| layers.iter().zip(&previous).take_while(|(a, b)| a[by] == b[by]).count() as u64;
                if !(equal(0)..=equal(1)).contains(&shared) {
                    let range = format!("{} to {}", equal(0), equal(1));
                    self.differences.push(format!("build {}: {range} shared layers, expected {shared}", self.build));
                }
            }
        }
    }

    /// Compares the output of a command in the image.
    fn content(&mut self, engine: &Engine, image: &Image, check: &Value, builder: Builder) {
        let Some(words) = check["command"].as_array() else { return };
        let words: Vec<String> = words.iter().map(|word| word.as_str().unwrap_or_default().to_owned()).collect();
        let pairs = image.config.env.iter().filter_map(|pair| pair.split_once('='));
        let variables: Vec<(String, String)> = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let Config { user, working_dir, .. } = &image.config;
        let execution = Execution {
            words: &words,
            variables: &variables,
            user,
            working_dir,
            files: &image.files,
            mounts: &[],
            builder,
            stage: 0,
            key: Digest::default(),
        };
        let mut shell = Shell::new(&engine.blobs, &execution);
        let output = shell.command(&words, "");
        if shell.unknown.is_empty() {
            self.expect("output", json!(output.text), &check["out"]);
        }
    }
}
