//! Suggests edits that keep expensive steps cached: a later `COPY` or `ARG`, or a line in
//! `.dockerignore`. No command runs, so each suggestion names its condition.
//!
//! A `COPY` is moved below a known installer that doesn't read the changed files. So is the `COPY`
//! of an entrypoint script, or of a single file to `/etc`. A path is ignored if few builds need it
//! and no later command mentions it. An `ARG` or `ENV` is moved if the commands don't mention it,
//! unless tools are known to read it.

use clustersim_base::{Duration, SortedMap, SortedSet};

use super::change::{Fate, Reason, files};
use super::clock::Clock;
use super::files::is_within;
use super::outcome::{Input, Kind, Step};

/// Shorter steps are not worth a suggestion.
const EXPENSIVE: Duration = Duration::from_secs(5);
/// More suggestions would hide the answer.
const MAX_ADVICE: usize = 5;

const NODE: &[&str] = &[
    "package.json",
    "package-lock.json",
    "npm-shrinkwrap.json",
    "yarn.lock",
    "pnpm-lock.yaml",
    "pnpm-workspace.yaml",
    "bun.lock",
    ".npmrc",
    ".yarnrc.yml",
];
const PYTHON: &[&str] = &["pyproject.toml", "poetry.lock", "uv.lock", "Pipfile", "Pipfile.lock"];
const REQUIREMENTS: &str = "requirements/";

/// Commands that install dependencies, with the files that they usually read.
const INSTALLERS: [(&str, &[&str]); 27] = [
    ("apt-get", &[]),
    ("apt", &[]),
    ("apk", &[]),
    ("dnf", &[]),
    ("microdnf", &[]),
    ("yum", &[]),
    ("zypper", &[]),
    ("gem install", &[]),
    ("rustup", &[]),
    ("pip install", &[]),
    ("pip3 install", &[]),
    ("npm ci", NODE),
    ("npm install", NODE),
    ("npm i", NODE),
    ("yarn install", NODE),
    ("pnpm install", NODE),
    ("bun install", NODE),
    ("poetry install", PYTHON),
    ("pipenv install", PYTHON),
    ("uv sync", PYTHON),
    ("go mod download", &["go.mod", "go.sum"]),
    ("cargo fetch", &["Cargo.toml", "Cargo.lock"]),
    ("bundle install", &["Gemfile", "Gemfile.lock"]),
    ("composer install", &["composer.json", "composer.lock"]),
    ("mvn dependency:go-offline", &["pom.xml"]),
    ("mix deps.get", &["mix.exs", "mix.lock"]),
    ("dotnet restore", &[".csproj", ".fsproj", ".sln", ".props", "global.json", "nuget.config", "NuGet.Config"]),
];

/// Commands that often accompany an installer, and read no files.
const HELPERS: [&str; 8] = ["set", "cd", "rm", "mkdir", "echo", "export", "corepack", "true"];

/// Files and folders that few builds need.
const NEEDLESS: [&str; 27] = [
    ".git",
    ".github",
    ".gitlab-ci.yml",
    ".gitignore",
    ".dockerignore",
    ".idea",
    ".vscode",
    ".venv",
    "venv",
    "__pycache__",
    ".pytest_cache",
    ".terraform",
    ".next",
    "node_modules",
    "target",
    "dist",
    "coverage",
    "doc",
    "docs",
    "test",
    "tests",
    "log",
    "logs",
    "tmp",
    "Dockerfile",
    "compose.yaml",
    "docker-compose.yml",
];

/// Packages often have these names too, so a tip ignores them only at the top of the context.
const PACKAGES: [&str; 4] = ["coverage", "log", "logs", "target"];

/// Parts of the paths from which installers read their settings and certificates.
const SETTINGS: [&str; 10] = [
    "/etc/apk",
    "/etc/apt",
    "/etc/dnf",
    "/etc/pki",
    "/etc/ssl",
    "/etc/yum",
    "/etc/zypp",
    "ca-certificates",
    "npmrc",
    "pip.conf",
];

/// Variables that tools read, although no command mentions them.
const IMPLICIT: &str = "CC CFLAGS CGO_ENABLED CXX DEBIAN_FRONTEND GOARCH GOFLAGS GOOS GOPROXY HOME JAVA_HOME LDFLAGS \
                        MIX_ENV NODE_ENV NODE_OPTIONS PATH PYTHONPATH RAILS_ENV RUSTFLAGS";
/// The beginnings of further ones.
const IMPLICIT_STARTS: [&str; 9] =
    ["BUNDLE_", "CARGO_", "NEXT_PUBLIC_", "NPM_CONFIG_", "PIP_", "POETRY_", "REACT_APP_", "UV_", "VITE_"];

/// An edit of the Dockerfile or `.dockerignore`.
pub struct Advice {
    pub edit: Edit,
    /// The `RUN` steps that it keeps cached.
    pub keeps: Vec<usize>,
}

pub enum Edit {
    /// Leave these paths out of the context.
    Ignore(Vec<String>),
    /// Move this `COPY` below the steps, and copy only the files `first` before them. `split`: the
    /// last step has further commands that need a `RUN` of their own.
    MoveCopy { copy: usize, first: Vec<String>, split: bool },
    /// Declare these variables below the steps.
    MoveVariables(Vec<String>),
}

struct Adviser<'a> {
    steps: &'a [Step],
    fates: Option<&'a [Fate]>,
}

/// The suggestions for a change, or without `fates` for any change of the sources.
pub fn advise(steps: &[Step], fates: Option<&[Fate]>, clock: &Clock) -> Vec<Advice> {
    let adviser = Adviser { steps, fates };
    let (mut found, mut covered, mut ignored) = (Vec::new(), SortedSet::new(), SortedSet::new());
    for at in 0..steps.len() {
        if found.len() >= MAX_ADVICE {
            break;
        }
        let is_expensive = |advice: &Advice| clock.sum(advice.keeps.iter().copied()).0 >= EXPENSIVE;
        for advice in [adviser.ignore(at), adviser.move_copy(at), adviser.move_variables(at)].into_iter().flatten() {
            let is_wanted = match &advice.edit {
                // `.git` is worth a line even if nothing expensive follows.
                Edit::Ignore(paths) => {
                    (is_expensive(&advice) || paths.iter().any(|path| name(path) == ".git"))
                        && ignored.insert(paths.clone())
                }
                Edit::MoveCopy { .. } | Edit::MoveVariables(_) => {
                    is_expensive(&advice) && covered.insert(advice.keeps.last().copied())
                }
            };
            found.extend(is_wanted.then_some(advice));
        }
    }
    found
}

fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The command of a `RUN`, with its heredoc and without its shell.
fn command(step: &Step) -> &str {
    let Some(Input::Text(text)) = step.inputs.first() else { return "" };
    text.split_once(" -c ").filter(|(shell, _)| shell.contains("sh")).map_or(text, |(_, command)| command)
}

/// The words of a command, with the values of options and the commands within `$( )`.
fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split(|letter: char| letter.is_whitespace() || "=()<`;,\"'".contains(letter))
}

/// Whether a command seems to use the file or folder with this name, as `mkdocs` uses `docs`.
fn mentions(command: &str, name: &str) -> bool {
    let is_test = |word: &str| name.starts_with("test") && ["test", "pytest"].contains(&word);
    words(command)
        .flat_map(|word| word.split('/'))
        .any(|word| is_test(word) || word.strip_prefix("mk").unwrap_or(word) == name)
}

impl Adviser<'_> {
    /// The reasons of a step that is rebuilt. Without a change, there are none.
    fn reasons(&self, at: usize) -> &[Reason] {
        match self.fates.map(|fates| &fates[at]) {
            Some(Fate::Rebuilt(reasons)) => reasons,
            Some(Fate::Cached | Fate::Reused(_) | Fate::OnlyIf(_)) | None => &[],
        }
    }

    /// Whether only an earlier step rebuilds this one.
    fn follows(&self, at: usize) -> bool {
        self.fates.is_none() || matches!(self.reasons(at), [Reason::After(_)])
    }

    /// The later steps of the stage.
    fn later(&self, at: usize) -> impl Iterator<Item = usize> {
        (at + 1..self.steps.len()).take_while(move |later| self.steps[*later].stage == self.steps[at].stage).take(100)
    }

    /// The files of a `COPY` if nothing but their change rebuilds it, and the changed ones. Without
    /// a change, all files of a copied folder count.
    fn copied(&self, at: usize) -> Option<(Vec<String>, Vec<String>)> {
        let step = &self.steps[at];
        let changed = match self.reasons(at) {
            _ if step.kind != Kind::Copy => return None,
            [Reason::Files(changed)] => Some(changed.clone()),
            _ if self.fates.is_none() => None,
            _ => return None,
        };
        let all: Vec<String> = files(step).into_keys().collect();
        let has_folder = all.windows(2).any(|pair| is_within(&pair[1], &pair[0]));
        let changed = changed.or_else(|| has_folder.then(|| all.clone()))?;
        Some((all, changed))
    }

    fn ignore(&self, at: usize) -> Option<Advice> {
        let (all, changed) = self.copied(at)?;
        let named = |word: &str| self.steps[at].text.split([' ', '/', '"']).any(|part| part == word);
        let runs: Vec<&Step> = self.later(at).map(|at| &self.steps[at]).filter(|it| it.kind == Kind::Run).collect();
        let mut used = SortedMap::new();
        let needless = |path: &String| {
            let ends = path.match_indices('/').map(|(end, _)| end).chain([path.len()]);
            let is_needless = |name: &str| match self.fates {
                Some(_) => NEEDLESS.contains(&name) || name.ends_with(".md") || name.ends_with(".log"),
                None => name == ".git",
            };
            let is_package = |part: &str| part.contains('/') && PACKAGES.contains(&name(part));
            let part = ends.map(|end| &path[..end]).find(|part| is_needless(name(part)) && !is_package(part))?;
            // A step that names the path needs it.
            let is_used = *used.entry(name(part).to_owned()).or_insert_with_key(|name| {
                named(name) || (name != ".git" && runs.iter().any(|run| mentions(command(run), name)))
            });
            (!is_used && all.len() > 1).then(|| part.to_owned())
        };
        let paths: Vec<Option<String>> = changed.iter().map(needless).collect();
        let is_enough = self.fates.is_none() || paths.iter().all(Option::is_some);
        let paths: SortedSet<String> =
            paths.into_iter().flatten().filter(|path| is_enough || name(path) == ".git").collect();
        let followers = self.later(at).take_while(|later| is_enough && self.follows(*later));
        let keeps = followers.filter(|later| self.steps[*later].kind == Kind::Run).collect();
        (!paths.is_empty()).then(|| Advice { edit: Edit::Ignore(paths.into_iter().collect()), keeps })
    }

    fn move_copy(&self, copy: usize) -> Option<Advice> {
        let (all, changed) = self.copied(copy)?;
        // Single files for the running container, which build commands rarely read.
        let target = self.steps[copy].text.rsplit(' ').next().unwrap_or_default();
        if SETTINGS.iter().any(|part| target.contains(part)) {
            return None;
        }
        let program = target.strip_prefix("/etc/").and_then(|rest| rest.split_once('/')).map_or(target, |(it, _)| it);
        let is_for_runtime = all.len() == 1 && (target.starts_with("/etc/") || all[0].contains("entrypoint"));
        let (mut keeps, mut first, mut split) = (Vec::new(), SortedSet::new(), false);
        for at in self.later(copy).take_while(|at| self.follows(*at)) {
            if self.steps[at].kind != Kind::Run {
                continue;
            }
            let command = command(&self.steps[at]);
            let (needed, is_whole) = match installs(command, &all) {
                Some(found) => found,
                None if is_for_runtime && !command.contains(name(&all[0])) && !command.contains(program) => {
                    (Vec::new(), true)
                }
                None => break,
            };
            let is_needed = |path: &String| needed.contains(path);
            if self.fates.is_some() && changed.iter().any(is_needed) {
                break;
            }
            keeps.push(at);
            first.extend(needed);
            if !is_whole {
                split = true;
                break;
            }
        }
        let is_useful = !keeps.is_empty() && all.iter().any(|path| !path.is_empty() && !first.contains(path));
        is_useful.then(|| Advice { edit: Edit::MoveCopy { copy, first: first.into_iter().collect(), split }, keeps })
    }

    fn move_variables(&self, start: usize) -> Option<Advice> {
        let variable = |reason: &Reason| if let Reason::Variable(name) = reason { Some(name.clone()) } else { None };
        let names: Vec<String> = self.reasons(start).iter().map(variable).collect::<Option<_>>()?;
        let is_implicit = |name: &String| {
            IMPLICIT.split(' ').any(|known| known == name) || IMPLICIT_STARTS.iter().any(|it| name.starts_with(it))
        };
        if names.is_empty() || names.iter().any(is_implicit) || self.steps[start].kind != Kind::Run {
            return None;
        }
        let is_kept = |at: &usize| {
            let is_moved =
                |reason| matches!(reason, &Reason::After(_)) || variable(reason).is_some_and(|it| names.contains(&it));
            self.reasons(*at).iter().all(is_moved) && !names.iter().any(|name| command(&self.steps[*at]).contains(name))
        };
        let kept = [start].into_iter().chain(self.later(start)).take_while(is_kept);
        let keeps: Vec<usize> = kept.filter(|at| self.steps[*at].kind == Kind::Run).collect();
        (!keeps.is_empty()).then_some(Advice { edit: Edit::MoveVariables(names), keeps })
    }
}

/// If a command begins by installing dependencies: which of the files that part reads, and whether
/// the command does nothing else.
fn installs(command: &str, files: &[String]) -> Option<(Vec<String>, bool)> {
    let (mut patterns, mut arguments, mut is_whole) = (None::<SortedSet<&str>>, SortedSet::new(), true);
    let mut reads_folder = false;
    for part in command.split(['&', ';', '|', '\n']).filter(|part| !part.trim().is_empty()) {
        let is_prefix = |word: &&str| word.contains('=') || ["sudo", "python", "python3", "-m"].contains(word);
        let given: Vec<&str> = part.split_whitespace().skip_while(is_prefix).collect();
        let plain: Vec<&str> = given.iter().copied().filter(|word| !word.starts_with('-')).collect();
        let plain = if plain == ["yarn"] { vec!["yarn", "install"] } else { plain };
        let found = INSTALLERS.iter().find(|(start, _)| plain.starts_with(&start.split(' ').collect::<Vec<_>>()));
        // `pip install .` builds the project itself.
        let is_project = |word: &&str| {
            (word.starts_with(['.', '/']) && !name(word).trim_start_matches('.').contains('.'))
                || (word.ends_with('/') && !word.contains("://"))
                || word.contains('*')
        };
        let has_unknown_file = given.windows(2).any(|pair| pair[0] == "-r" && pair[1].contains('$'));
        match found {
            Some((_, read)) if !plain.iter().any(is_project) && !has_unknown_file => {
                patterns.get_or_insert_default().extend(read.iter().copied());
                let reads_a_list = part.contains('<') || words(part).any(|word| word == "cat");
                arguments.extend(words(part).map(name).filter(|word| reads_a_list || word.contains('.')));
                // The files of this folder include each other.
                reads_folder |= part.contains(REQUIREMENTS);
            }
            None if plain.first().is_none_or(|first| HELPERS.contains(first)) || plain.get(1) == Some(&"cache") => {}
            Some(_) | None => {
                is_whole = false;
                break;
            }
        }
    }
    let patterns = patterns?;
    let is_read = |path: &&String| {
        let name = name(path);
        let fits = |pattern: &&str| name == *pattern || (pattern.starts_with('.') && name.ends_with(pattern));
        let is_named = (!name.is_empty() && arguments.contains(name)) || (reads_folder && path.contains(REQUIREMENTS));
        (is_named || patterns.iter().any(fits)) && !path.split('/').any(|part| NEEDLESS.contains(&part))
    };
    Some((files.iter().filter(is_read).cloned().collect(), is_whole))
}
