//! Finds the socket of the container engine, as Docker's own client does.

use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use serde_json::Value;

const USUAL: &str = "/var/run/docker.sock";
const OF_PODMAN: &str = "/run/podman/podman.sock";

/// The socket that the user has chosen, or else the first usual one that accepts a connection. An
/// error if the choice is another machine.
#[expect(clippy::disallowed_methods, reason = "the environment says where this user's Docker listens")]
pub fn find() -> Result<PathBuf, String> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    if let Some(socket) = chosen(&variable)? {
        return Ok(socket);
    }
    let mut usual = vec![PathBuf::from(USUAL)];
    if let Some(folder) = variable("XDG_RUNTIME_DIR") {
        usual.extend(["docker.sock", "podman/podman.sock"].map(|name| Path::new(&folder).join(name)));
    }
    usual.push(OF_PODMAN.into());
    Ok(usual.into_iter().find(|socket| UnixStream::connect(socket).is_ok()).unwrap_or_else(|| USUAL.into()))
}

/// The socket of DOCKER_HOST, or else that of the current context.
fn chosen(variable: &dyn Fn(&str) -> Option<String>) -> Result<Option<PathBuf>, String> {
    if let Some(host) = variable("DOCKER_HOST") {
        return local("DOCKER_HOST", &host);
    }
    let of_home = || Some(Path::new(&variable("HOME")?).join(".docker"));
    let Some(folder) = variable("DOCKER_CONFIG").map(PathBuf::from).or_else(of_home) else { return Ok(None) };
    let current = || Some(read(&folder.join("config.json"))?["currentContext"].as_str()?.to_owned());
    let context = variable("DOCKER_CONTEXT").or_else(current).unwrap_or_default();
    if context.is_empty() || context == "default" {
        return Ok(None);
    }
    for entry in std::fs::read_dir(folder.join("contexts/meta")).into_iter().flatten().flatten() {
        let meta = read(&entry.path().join("meta.json")).unwrap_or_default();
        if meta["Name"] == context {
            let host = meta["Endpoints"]["docker"]["Host"].as_str().unwrap_or_default();
            return local(&format!("the host of the Docker context \"{context}\""), host);
        }
    }
    Err(format!("the Docker context \"{context}\" does not exist (expected a name from `docker context ls`)"))
}

fn read(file: &Path) -> Option<Value> {
    serde_json::from_slice(&std::fs::read(file).ok()?).ok()
}

fn local(setting: &str, host: &str) -> Result<Option<PathBuf>, String> {
    match host.strip_prefix("unix://") {
        Some(path) => Ok(Some(path.into())),
        None => {
            Err(format!("{setting} is \"{host}\", but only Docker on this machine can be used (expected unix://PATH)"))
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_variables_come_before_the_current_context() {
        let home = tempfile::tempdir().unwrap();
        for (name, host) in [("rootless", "unix:///run/user/1000/docker.sock"), ("remote", "ssh://build")] {
            let folder = home.path().join(".docker/contexts/meta").join(name.len().to_string());
            std::fs::create_dir_all(&folder).unwrap();
            let meta = json!({ "Name": name, "Endpoints": { "docker": { "Host": host } } });
            std::fs::write(folder.join("meta.json"), meta.to_string()).unwrap();
        }
        std::fs::write(home.path().join(".docker/config.json"), r#"{"currentContext": "rootless"}"#).unwrap();
        let with = |set: &[(&str, &str)]| {
            let all = [set, &[("HOME", home.path().to_str().unwrap())]].concat();
            chosen(&|name| all.iter().find(|(own, _)| *own == name).map(|(_, value)| (*value).to_owned()))
        };
        assert_eq!(with(&[]), Ok(Some("/run/user/1000/docker.sock".into())));
        assert_eq!(with(&[("DOCKER_HOST", "unix:///a"), ("DOCKER_CONTEXT", "remote")]), Ok(Some("/a".into())));
        assert_eq!(with(&[("DOCKER_CONTEXT", "default")]), Ok(None));
        assert!(with(&[("DOCKER_CONTEXT", "remote")]).is_err_and(|error| error.contains("ssh://build")));
        assert!(with(&[("DOCKER_CONTEXT", "typo")]).is_err_and(|error| error.contains("does not exist")));
    }
}
