//! `--context`: lists the objects of a live cluster with the user's kubectl.

use std::process::{Command, Output, Stdio};

use clustersim_gitops::Failure;
use clustersim_import::live::{self, Request};
use clustersim_import::{Cluster, Options};
use clustersim_scenario::InputError;

/// Parses the value of `--context`. kubectl would take an empty one for the current context.
pub fn context(text: &str) -> Result<String, String> {
    if text.trim().is_empty() {
        Err("expected the name of a context: see kubectl config get-contexts".to_owned())
    } else {
        Ok(text.to_owned())
    }
}

pub fn read(context: &str, options: &Options) -> Result<Cluster, Failure> {
    check_context(context)?;
    let discovery = ask(context, &["api-resources", "--verbs=list", "--output=name"])?;
    // kubectl also fails if a single aggregated API is down, but prints the others then.
    if discovery.stdout.is_empty() {
        return Err(Failure::Lacking(format!("--context: {context} does not answer: {}", complaint(&discovery))));
    }
    let mut answers = Vec::new();
    for request in live::requests(&String::from_utf8_lossy(&discovery.stdout)) {
        let answer = list(context, &request)?;
        answers.push((request, answer));
    }
    if answers.iter().all(|(request, answer)| answer.is_none() || request.resource != "pods") {
        return Err(Failure::Lacking(format!(
            "--context: the user of {context} may not list the pods of all namespaces"
        )));
    }
    Ok(live::import(context, answers, options)?)
}

/// Requires a context whose cluster has an address. Otherwise kubectl would try a default one.
fn check_context(context: &str) -> Result<(), Failure> {
    let wrong = |message: String| InputError::new("--context", None, "", message);
    let output = kubectl(&["config", "get-contexts", "--output=name"])?;
    if !output.status.success() {
        return Err(wrong(format!("kubectl can't read its configuration: {}", complaint(&output))).into());
    }
    let known = String::from_utf8_lossy(&output.stdout);
    if known.lines().all(|name| name != context) {
        let error = wrong(format!("kubectl has no context \"{context}\"")).suggesting(context, known.lines());
        return Err(error.expecting("a name from kubectl config get-contexts").into());
    }
    let server = ask(context, &["config", "view", "--minify", "--output=jsonpath={.clusters[0].cluster.server}"])?;
    if !server.status.success() || server.stdout.trim_ascii().is_empty() {
        return Err(wrong(format!("the context \"{context}\" lacks its server or its user")).into());
    }
    Ok(())
}

/// `None` if the server refuses the list, or lacks the resource.
fn list(context: &str, request: &Request) -> Result<Option<Vec<u8>>, Failure> {
    let selector = request.field_selector.as_ref().map(|selector| format!("--field-selector={selector}"));
    let mut words = vec!["get", &request.resource, "--all-namespaces", "--output=json"];
    words.extend(selector.as_deref());
    let output = ask(context, &words)?;
    if output.status.success() {
        return Ok(Some(output.stdout));
    }
    let why = complaint(&output);
    // Without pods there is no import, so the user must learn of a broken server.
    let tolerated = if request.resource == "pods" { "Error from server (Forbidden)" } else { "Error from server" };
    if why.starts_with(tolerated) || why.contains("doesn't have a resource type") {
        return Ok(None);
    }
    Err(Failure::Lacking(format!("--context: kubectl get {} has failed: {why}", request.resource)))
}

fn ask(context: &str, words: &[&str]) -> Result<Output, Failure> {
    kubectl(&[words, &[&format!("--context={context}"), "--request-timeout=60s"]].concat())
}

fn kubectl(words: &[&str]) -> Result<Output, Failure> {
    let output = Command::new("kubectl").args(words).stdin(Stdio::null()).output();
    output.map_err(|error| Failure::Lacking(format!("--context needs kubectl, which can't be started: {error}")))
}

fn complaint(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).lines().next_back().unwrap_or_default().to_owned()
}
