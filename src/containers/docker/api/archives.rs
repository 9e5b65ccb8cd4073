//! The files of a container: `docker diff` and `docker cp`. Only texts have a known content.

use base64::Engine as _;
use clustersim_base::Time;
use clustersim_objects::images::File;
use serde_json::{Value, json};

use super::reply::{ApiError, Reply, Routed};
use super::wire::{Connection, Request};
use crate::build::files::{clean, join};
use crate::docker::engine::Engine;
use crate::docker::images::written::{placeholder, size_of};
use crate::docker::spec::FOLDERS;
use crate::shell::archive::pack;
use crate::shell::disk::files_below;

/// Go's `fs.ModeDir`.
const FOLDER: u32 = 1 << 31;

/// The path that a request names, with a slash only at its beginning. The root is empty.
fn path_of(request: &Request) -> Result<String, ApiError> {
    match (request.value("path"), clean(request.value("path"))) {
        ("", _) => Err(ApiError::invalid("bad parameter: path cannot be empty")),
        (_, path) if path.is_empty() => Ok(path),
        (_, path) => Ok(format!("/{path}")),
    }
}

impl Engine {
    pub(super) fn changes(&self, at: usize) -> Value {
        let change = |(path, letter): (String, char)| json!({"Path": format!("/{path}"), "Kind": "CAD".find(letter)});
        json!(Some(self.changed_paths(at).into_iter().map(change).collect::<Vec<_>>()).filter(|all| !all.is_empty()))
    }

    /// Whether a container is known to have a folder at this path.
    fn has_folder(&self, at: usize, path: &str) -> bool {
        let container = &self.containers[at];
        let is_inside = |other: &str| other.strip_prefix(path).is_some_and(|it| it.is_empty() || it.starts_with('/'));
        FOLDERS.into_iter().chain([container.spec.config.workdir.as_str()]).any(is_inside)
            || self.mounted(at).any(|(target, _)| is_inside(&target))
            || files_below(&container.sandbox.files, path).any(|(rest, _)| !rest.is_empty())
    }

    fn no_file(&self, at: usize, path: &str) -> ApiError {
        let (name, note) = (&self.containers[at].spec.name, "the files of a pulled image are not simulated");
        ApiError::not_found(format!("Could not find the file {path} in container {name} ({note})"))
    }

    pub(super) fn read_archive(&mut self, now: Time, connection: Connection, at: usize, request: &Request) -> Routed {
        let (path, container, calendar) = (path_of(request)?, &self.containers[at], self.served.calendar);
        let (files, name) =
            (&container.sandbox.files, path.rsplit('/').next().filter(|it| !it.is_empty()).unwrap_or("."));
        let (size, mode) = match files.get(&path) {
            Some(file) => (size_of(&file.text), file.mode),
            None if self.has_folder(at, &path) => (4096, FOLDER | 0o755),
            None => return Err(self.no_file(at, request.value("path"))),
        };
        // `FOLDER/.` stands for the content of the folder.
        let name = if request.value("path").ends_with("/.") { "." } else { name };
        let stat = json!({"name": name, "size": size, "mode": mode, "mtime": calendar.date(container.created), "linkTarget": ""});
        let stat = base64::engine::general_purpose::STANDARD.encode(stat.to_string());
        let mut bytes = Vec::new();
        if request.method == "GET" {
            if let Some((rest, _)) = files_below(files, &path).find(|(_, file)| file.text.contains('\0')) {
                return Err(ApiError::not_simulated(&format!("the content of {path}{rest}")));
            }
            let folder = File::folder(0);
            let mut members = Vec::new();
            if mode & FOLDER != 0 {
                members.push((format!("{name}/"), &folder));
            }
            for (rest, file) in files_below(files, &path).filter(|(rest, _)| *rest != "/") {
                members.push((format!("{name}{rest}"), file));
            }
            bytes = pack(&members, calendar.seconds(container.created).unsigned_abs())
                .map_err(|error| ApiError::internal(error.to_string()))?;
            self.event(now, at, "archive-path", &[]);
        }
        let headers = [("Content-Type", "application/x-tar"), ("X-Docker-Container-Path-Stat", &stat)];
        self.served.outbox.whole(connection, 200, &headers, bytes);
        Ok(Reply::Later)
    }

    pub(super) fn write_archive(&mut self, now: Time, at: usize, request: &Request) -> Routed {
        let (path, container) = (path_of(request)?, &self.containers[at]);
        let upload = request.upload.clone().unwrap_or_default();
        if container.sandbox.files.contains_key(&path) {
            return Err(ApiError::invalid("extraction point is not a directory"));
        } else if !self.has_folder(at, &path) && self.system_of(&container.spec).is_some() {
            return Err(self.no_file(at, request.value("path")));
        } else if container.spec.config.mounts.is_read_only(&format!("{path}/")) {
            return Err(ApiError::invalid("container rootfs or mounted volume is marked read-only"));
        } else if let Some(error) = &upload.error {
            return Err(ApiError::invalid(format!("the body {error}")));
        }
        for file in upload.files.iter().filter(|file| file.link.is_none()) {
            let whole = format!("/{}", join(&clean(&path), &clean(&file.path)));
            let (whole, text) = match &file.content {
                Some((size, _)) => (whole, file.text.clone().unwrap_or_else(|| placeholder(*size))),
                None => (whole + "/", String::new()),
            };
            self.containers[at]
                .sandbox
                .files
                .insert(whole, File { text, mode: file.mode, owner: file.owner.0.into(), group: file.owner.1.into() });
        }
        self.share_files(at);
        self.event(now, at, "extract-to-dir", &[]);
        Ok(Reply::Empty(200))
    }
}
