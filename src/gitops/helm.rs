//! Runs Helm, without plugins, post-renderers and a cluster.

use std::fs;
use std::path::{Path, PathBuf};

use clustersim_base::digest::key_hash;
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_whatif::change::input::Input;
use clustersim_whatif::change::sync::Objection;
use serde_json::Value;

use super::addresses::{is_local_registry, public};
use super::copies::Side;
use super::files::{CHART, has_ending};
use super::reach::Reach;
use super::render::{OR_RENDER, Problem, Renderer, output};
use super::{Failure, clock, wrong};

#[derive(Clone, PartialEq, Debug)]
pub enum Chart {
    Local(PathBuf),
    /// The version may be a range, a digest, or empty.
    Remote {
        repository: String,
        name: String,
        version: String,
    },
}

impl Chart {
    pub fn remote(repository: &str, name: &str, version: &str) -> Chart {
        Chart::Remote {
            repository: repository.trim_end_matches('/').into(),
            name: name.into(),
            version: version.into(),
        }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub enum Values {
    File(PathBuf),
    Text(String),
    /// `PATH=VALUE`, for `--set`.
    Set(String),
    SetString(String),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Release {
    pub chart: Chart,
    pub name: String,
    pub namespace: String,
    pub values: Vec<Values>,
    pub has_crds: bool,
    pub options: Options,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Options {
    /// Whether the release exists already. Argo CD renders each sync as an installation.
    pub is_upgrade: bool,
    pub kube_version: Option<String>,
    /// If it has entries, they replace the API versions of the cluster.
    pub api_versions: Vec<String>,
    pub skips_schema: bool,
    pub skips_hooks: bool,
}

impl Values {
    /// Sets a string in which no character has a special meaning.
    pub fn literal(path: &str, value: &str) -> Values {
        let mut pair = format!("{path}=");
        for character in value.chars() {
            if "\\,[]{}".contains(character) {
                pair.push('\\');
            }
            pair.push(character);
        }
        Values::SetString(pair)
    }
}

impl Renderer<'_> {
    /// Renders a chart with the options of the command line.
    pub fn run_helm(&self, path: &Path, input: &mut Input) -> Result<(), Problem> {
        let is_named = path == self.copies().path;
        if self.checkout.file(&path.join(CHART)).first().text("type") == "library" && !is_named {
            return Ok(());
        }
        let mut release = self.default_release(path);
        release.options.is_upgrade = self.checkout.files.of(Side::Old).is_chart(path);
        let value_files = if is_named { self.options.values.as_slice() } else { &[] };
        for file in value_files {
            match self.values(file)? {
                Some(file) => release.values.push(Values::File(file)),
                None if self.checkout.side == Side::New => {
                    return Err(Problem::Unavailable(format!(
                        "{file} of --values is deleted, so the release may be retired"
                    )));
                }
                None => input.assumptions.push(format!("{} is rendered without {file}", self.shown(path))),
            }
        }
        input.append(self.template(path, &release, &[])?);
        Ok(())
    }

    pub fn default_release(&self, path: &Path) -> Release {
        let own_name =
            clustersim_scenario::name_from(self.checkout.file(&path.join(CHART)).first().text("name"), "release");
        Release {
            chart: Chart::Local(path.to_owned()),
            name: self.options.release.clone().unwrap_or(own_name),
            namespace: self.namespace.unwrap_or("default").to_owned(),
            values: Vec::new(),
            has_crds: true,
            options: Options::default(),
        }
    }

    fn hint(&self, path: &Path) -> String {
        format!("{} has a Helm chart: install Helm, {OR_RENDER}", self.shown(path))
    }

    /// Messages name `path`. The cluster is said to serve `api_versions`, and the built-in ones.
    pub fn template(&self, path: &Path, release: &Release, api_versions: &[String]) -> Result<Input, Problem> {
        let problem = match self.run_template(path, release, api_versions) {
            Err(problem @ Problem::Failed(Failure::Input(_))) if release.options.is_upgrade => problem,
            result => return result,
        };
        // In an upgrade, many charts look up their passwords in the cluster.
        let mut installation = release.clone();
        installation.options.is_upgrade = false;
        let mut input = self.run_template(path, &installation, api_versions).map_err(|_| problem)?;
        input.objections.push(Objection {
            about: format!("Release/{}/{}", release.namespace, release.name),
            rule: "upgrade",
            summary: format!("the upgrade of the Helm release {} may fail", release.name),
            cause: "without a cluster, its chart renders only as an installation".to_owned(),
            is_certain: false,
            file: self.shown(path),
        });
        Ok(input)
    }

    fn run_template(&self, path: &Path, release: &Release, api_versions: &[String]) -> Result<Input, Problem> {
        let options = &release.options;
        let mut helm = self.program("helm")?;
        let version = options.kube_version.as_deref().unwrap_or(self.kubernetes.git_version());
        helm.arg("template").arg(format!("--kube-version={version}"));
        helm.args(options.is_upgrade.then_some("--is-upgrade")).args(options.skips_hooks.then_some("--no-hooks"));
        helm.args(options.skips_schema.then_some("--skip-schema-validation"));
        helm.arg(format!("--namespace={}", release.namespace)).args(release.has_crds.then_some("--include-crds"));
        helm.args(options.api_versions.iter().map(|version| format!("--api-versions={version}")));
        if options.api_versions.is_empty() {
            // Without a cluster, Helm knows no kinds, and charts fall back to removed API versions.
            let served = Kind::built_in().filter(|kind| kind.is_served_in(self.kubernetes));
            helm.args(served.map(|kind| format!("--api-versions={}/{}", kind.api_version(), kind.name())));
            helm.args(api_versions.iter().map(|version| format!("--api-versions={version}")));
        }
        let mut assumptions = Vec::new();
        if options.kube_version.is_none() {
            assumptions.push(format!("charts are rendered for Kubernetes {}", self.kubernetes));
        }
        let chart = match &release.chart {
            Chart::Local(folder) => {
                let mut reach = Reach::default();
                reach.add_chart(self.checkout, folder);
                self.fetch_dependencies(folder, &reach)?;
                if self.may_fetch_schema(&reach) {
                    helm.arg("--skip-schema-validation");
                    assumptions.push(format!(
                        "the values of {} fit its changed schemas, which may name addresses",
                        folder.display()
                    ));
                }
                self.full(folder)
            }
            Chart::Remote { repository, name, version } => {
                self.check_chart(repository, name)?;
                self.pull(path, repository, name, version)?
            }
        };
        for (number, values) in release.values.iter().enumerate() {
            helm.arg(self.argument(number, values)?);
        }
        if self.reads_clock(&chart, release) {
            self.wait_for_another_second(release);
            assumptions
                .push(format!("the timestamps of the release {} change only if they have seconds", release.name));
        }
        helm.arg("--").arg(&release.name).arg(chart);
        let printed = self.printed("helm template", path, output(&mut helm, &self.hint(path))?)?;
        let source = |name: &str| match &release.chart {
            Chart::Local(folder) => folder.join(name.split_once('/').map_or(name, |it| it.1)),
            Chart::Remote { .. } => path.to_owned(),
        };
        Ok(Input { assumptions, ..self.parse(path, &printed, &source)? })
    }

    /// Values count, too, since a chart may pass them to `tpl`.
    fn reads_clock(&self, chart: &Path, release: &Release) -> bool {
        let is_read = |values: &Values| match values {
            Values::File(file) => clock::is_read_below(&self.full(file)),
            Values::Text(text) | Values::Set(text) | Values::SetString(text) => clock::is_read_in(text),
        };
        clock::is_read_below(chart) || release.values.iter().any(is_read)
    }

    /// Gives each rendering of a release another timestamp, as each real upgrade has.
    fn wait_for_another_second(&self, release: &Release) {
        let is_first = self.checkout.files.timed.borrow_mut().insert((release.namespace.clone(), release.name.clone()));
        if !is_first {
            clustersim_processes::threads::pause(std::time::Duration::from_secs(1));
        }
    }

    fn argument(&self, number: usize, values: &Values) -> Result<String, Failure> {
        let file = match values {
            Values::Set(pair) => return Ok(format!("--set={pair}")),
            Values::SetString(pair) => return Ok(format!("--set-string={pair}")),
            Values::File(file) => self.full(file),
            Values::Text(text) => self.write(format!("values-{number}.yaml").as_ref(), text)?,
        };
        // Helm reads this value as a row of CSV, whose second field could be an address.
        Ok(format!("--values=\"{}\"", file.display().to_string().replace('"', "\"\"")))
    }

    /// Whether the change brings a schema of values for which Helm might download another.
    fn may_fetch_schema(&self, reach: &Reach) -> bool {
        let mut changed = self.checkout.files.changed.iter().filter(|file| reach.has(file));
        self.checkout.side == Side::New
            && changed.any(|file| {
                let is_closed = || self.checkout.file(file).text.parse().is_ok_and(|it| !refers_outside(&it));
                has_ending(file, &["tgz"]) || (file.ends_with("values.schema.json") && !is_closed())
            })
    }

    /// Downloads a chart, once for both sides. The caller has checked the repository.
    fn pull(&self, path: &Path, repository: &str, name: &str, version: &str) -> Result<PathBuf, Problem> {
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./".contains(letter);
        if !name.chars().all(is_plain) || name.contains("..") || name.is_empty() {
            return Err(wrong(&self.shown(path), "names no valid chart").into());
        }
        let folder =
            self.copies().folder.join(format!("chart-{:x}", key_hash(&format!("{repository} {name} {version}"))));
        let archive = || Some(fs::read_dir(&folder).ok()?.next()?.ok()?.path());
        let wanted = format!("--version={version}");
        let mut ways = Vec::new();
        if !repository.starts_with("oci://") {
            // The configured name has the user's credentials, and an index that may be old.
            ways.push((vec![wanted.clone(), format!("--repo={repository}")], name.to_owned()));
            ways.extend(self.configured_name(repository).map(|known| (vec![wanted], format!("{known}/{name}"))));
        } else if version.starts_with("sha256:") {
            ways.push((Vec::new(), format!("{repository}/{name}@{version}")));
        } else {
            ways.push((vec![wanted], format!("{repository}/{name}")));
        }
        if is_local_registry(repository) {
            let (mut flags, chart) = ways[0].clone();
            flags.push("--plain-http".to_owned());
            ways.push((flags, chart));
        }
        _ = fs::create_dir(&folder);
        for (flags, chart) in ways {
            if archive().is_none() {
                let mut helm = self.program("helm")?;
                helm.args(["pull", "--destination"]).arg(&folder).args(flags).args(["--", &chart]);
                output(&mut helm, &self.hint(path))?;
            }
        }
        archive().ok_or_else(|| {
            Problem::Unavailable(format!("helm pull gets no {name} {version} from {}", public(repository)))
        })
    }

    fn fetch_dependencies(&self, path: &Path, reach: &Reach) -> Result<(), Problem> {
        let [chart, lock] = [CHART, "Chart.lock"].map(|name| self.checkout.file(&self.checkout.real(path).join(name)));
        let wanted = lock.documents().first().unwrap_or(chart.first()).list("dependencies");
        let missing = Vec::from_iter(wanted.iter().filter(|it| !self.add_dependency(path, it)));
        if missing.is_empty() {
            return Ok(());
        }
        self.check_downloads(reach)?;
        let output =
            output(self.program("helm")?.args(["dependency", "build"]).arg(self.full(path)), &self.hint(path))?;
        let may_lack_tls =
            !output.status.success() && missing.iter().any(|it| is_local_registry(it.text("repository")));
        // With a lock, Helm insists on `helm repo add`.
        if !may_lack_tls && !String::from_utf8_lossy(&output.stderr).contains("no repository definition for http") {
            return Ok(self.printed("helm dependency build", path, output).map(drop)?);
        }
        for wanted in missing {
            let archive = self.pull(path, wanted.text("repository"), wanted.text("name"), &wanted.plain("version"))?;
            copy_into(&archive, &self.full(path).join("charts"));
        }
        Ok(())
    }

    /// This side's version of a file of values. `None` if only the other side has it.
    fn values(&self, file: &str) -> Result<Option<PathBuf>, Failure> {
        let (own, other) = match self.copies().inner(file) {
            Some(inner) if self.copies().broken_links(self.checkout.side, &inner).next().is_some() => {
                return Err(wrong(file, "the link leads to no file of the repository").into());
            }
            Some(inner) => {
                (self.full(&inner), [Side::Old, Side::New].map(|side| self.copies().root(side).join(&inner)))
            }
            None => (std::path::absolute(file).unwrap_or_default(), Default::default()),
        };
        match own.is_file() || other.iter().any(|file| file.is_file()) {
            true => Ok(own.is_file().then_some(own)),
            false => Err(wrong(file, "is no file, or is in a folder that Git ignores").into()),
        }
    }

    /// Copies a downloaded chart of the working tree, if it has the version that this side wants.
    /// Returns whether the chart then has this dependency.
    fn add_dependency(&self, path: &Path, wanted: &Value) -> bool {
        let folder = self.full(path).join("charts");
        let name = wanted.text("name");
        let top = &self.copies().top;
        let archive = format!("{name}-{}.tgz", wanted.plain("version"));
        let downloaded = top.join(path).join("charts").join(&archive);
        let is_real =
            downloaded.canonicalize().is_ok_and(|real| top.canonicalize().is_ok_and(|top| real.starts_with(top)));
        let is_remote = is_real && !archive.contains('/') && !wanted.text("repository").starts_with("file:");
        let mut present = fs::read_dir(&folder).into_iter().flatten().flatten().map(|entry| entry.file_name());
        present.any(|file| file == name || file.to_string_lossy().starts_with(&format!("{name}-")))
            || (is_remote && copy_into(&downloaded, &folder))
    }
}

fn copy_into(file: &Path, folder: &Path) -> bool {
    fs::create_dir_all(folder).and_then(|()| fs::copy(file, folder.join(file.file_name().unwrap_or_default()))).is_ok()
}

fn refers_outside(schema: &Value) -> bool {
    let is_outside = |(key, value): &(&str, &Value)| match (*key, value.as_str()) {
        ("$ref" | "$dynamicRef" | "$recursiveRef", Some(target)) => !target.starts_with('#'),
        ("$schema", Some(draft)) => draft.split('/').nth(2) != Some("json-schema.org"),
        _ => refers_outside(value),
    };
    schema.pairs("").iter().any(is_outside) || schema.list("").iter().any(refers_outside)
}
