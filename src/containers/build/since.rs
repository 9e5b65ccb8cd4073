//! The files of a build context at an earlier revision of its Git repository.

use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use clustersim_base::SortedMap;

/// The earlier content of each file that differs from today's, by its path in the folder. `None`:
/// the file did not exist.
pub type Earlier = SortedMap<String, Option<Vec<u8>>>;

/// Asks Git for all files below `root` that changed since a revision, with uncommitted and new
/// ones. Files that `.gitignore` names count as unchanged.
pub fn read(root: &Path, revision: &str) -> Result<Earlier, String> {
    let resolve = ["rev-parse", "--verify", "--quiet", "--end-of-options", &format!("{revision}^{{commit}}")];
    let commit = String::from_utf8_lossy(&git(root, &resolve).map_err(|error| match error.as_str() {
        "" => format!("\"{revision}\" is not a revision of the repository"),
        _ => error,
    })?)
    .trim()
    .to_owned();
    let changed = git(root, &["diff", "--name-only", "--no-renames", "--relative", "-z", &commit, "--", "."])?;
    let new = git(root, &["ls-files", "--others", "--exclude-standard", "-z"])?;
    let names = changed.split(|byte| *byte == 0).chain(new.split(|byte| *byte == 0));
    let names: Vec<String> =
        names.filter(|name| !name.is_empty()).map(|name| String::from_utf8_lossy(name).into_owned()).collect();
    contents(root, &commit, &names)
}

/// Runs Git, and returns its output. The error is what it printed.
fn git(root: &Path, arguments: &[&str]) -> Result<Vec<u8>, String> {
    let output = Command::new("git").arg("-C").arg(root).args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot run git: {error}"))?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

/// Reads files of a commit with one process for all of them.
fn contents(root: &Path, commit: &str, names: &[String]) -> Result<Earlier, String> {
    let text = |error: std::io::Error| format!("git cat-file: {error}");
    let mut command = Command::new("git");
    command.arg("-C").arg(root).args(["cat-file", "--batch"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut process = command.spawn().map_err(text)?;
    let mut input = process.stdin.take().expect("the input is a pipe");
    let mut output = BufReader::new(process.stdout.take().expect("the output is a pipe"));
    let mut earlier = Earlier::new();
    // The protocol has one name per line.
    for name in names.iter().filter(|name| !name.contains('\n')) {
        input.write_all(format!("{commit}:./{name}\n").as_bytes()).map_err(text)?;
        input.flush().map_err(text)?;
        let mut header = String::new();
        output.read_line(&mut header).map_err(text)?;
        let size = header.trim_end().rsplit(' ').next().and_then(|size| size.parse::<usize>().ok());
        let content = match size {
            None => None,
            Some(size) => {
                // The content ends with a line feed that is not part of it.
                let mut bytes = vec![0; size + 1];
                output.read_exact(&mut bytes).map_err(text)?;
                bytes.truncate(size);
                Some(bytes)
            }
        };
        earlier.insert(name.clone(), content);
    }
    drop(input);
    process.wait().map_err(text)?;
    Ok(earlier)
}
