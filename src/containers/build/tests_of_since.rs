//! `--since` in real repositories: every change that the cache depends on is seen or named.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use super::question::{Change, Question};
use super::tests::{TWO_STAGES, context, fates, question, rust_project, text, write};
use super::{Builder, Options};

fn git(folder: &Path, line: &str) {
    let settings = ["user.name=a", "user.email=a@example.com", "commit.gpgsign=false", "maintenance.auto=false"];
    let mut command = Command::new("git");
    command.arg("-C").arg(folder).args(settings.iter().flat_map(|setting| ["-c", setting])).args(line.split(' '));
    assert!(command.output().expect("git runs").status.success(), "{line}");
}

fn commit(folder: &Path) {
    for line in ["init --quiet", "add --all", "commit --quiet --allow-empty --message next"] {
        git(folder, line);
    }
}

fn since(folder: &Path, revision: &str) -> Question {
    question(folder, Change::Since(revision.to_owned()))
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("the file exists");
}

/// A repository with one commit, of which the build copies `src`.
fn repository() -> tempfile::TempDir {
    let folder = context(&[
        ("Dockerfile", "FROM a\nCOPY src /src\nRUN make\n"),
        (".dockerignore", "**/*.test\n"),
        (".gitignore", "*.o\n"),
        ("src/a", "1"),
        ("src/a.test", "2"),
        ("src/d/b", "3"),
    ]);
    symlink("a", folder.path().join("src/link")).expect("the folder is writable");
    commit(folder.path());
    folder
}

#[test]
fn changes_since_a_revision_are_compared() {
    let folder = rust_project();
    let folder = folder.path();
    write(folder, &[(".dockerignore", "Dockerfile\n.git\n")]);
    commit(folder);
    assert!(text(&since(folder, "HEAD")).starts_with("Nothing is rebuilt\n"));
    write(folder, &[("src/new.rs", "")]);
    assert_eq!(fates(&since(folder, "HEAD")), "ccccrrc?c?");
    commit(folder);
    write(folder, &[("Dockerfile", &TWO_STAGES.replace("VERSION=1", "VERSION=2"))]);
    let answer = text(&since(folder, "HEAD"));
    assert!(answer.starts_with("Rebuilt from step 4 of 4 of stage-1, RUN /app --check (VERSION changed)"), "{answer}");
    let wrong = since(folder, "--all").answer().err().expect("no revision");
    assert_eq!(wrong[0].to_string(), "--since: \"--all\" is not a revision of the repository");
}

#[test]
fn each_kind_of_change_rebuilds_the_copy() {
    let edits: [fn(&Path); 8] = [
        |folder| write(folder, &[(".dockerignore", "")]),
        |folder| write(folder, &[("Dockerfile.dockerignore", "src/d")]),
        |folder| chmod(&folder.join("src/a"), 0o755),
        |folder| git(folder, "rm --quiet -r src/d"),
        |folder| git(folder, "mv src/a src/line\nbreak"),
        |folder| {
            fs::remove_file(folder.join("src/link")).expect("the link exists");
            symlink("d", folder.join("src/link")).expect("the folder is writable");
        },
        |folder| {
            git(folder, "update-index --assume-unchanged src/a");
            write(folder, &[("src/a", "other")]);
        },
        // The new folder is sent, although its file is not.
        |folder| write(folder, &[("src/new/b.test", "")]),
    ];
    for (index, edit) in edits.into_iter().enumerate() {
        let folder = repository();
        edit(folder.path());
        assert_eq!(fates(&since(folder.path(), "HEAD")), "crr", "edit {index}");
    }
}

#[test]
fn files_that_are_as_they_were_rebuild_nothing() {
    let folder = repository();
    write(folder.path(), &[("src/a.test", "other"), ("elsewhere.o", "")]);
    git(folder.path(), "update-index --assume-unchanged src/a src/link");
    for builder in [Builder::BuildKit, Builder::Classic] {
        let options = Options { builder, ..Options::default() };
        assert!(text(&Question { options, ..since(folder.path(), "HEAD") }).starts_with("Nothing is rebuilt\n"));
    }
}

#[test]
fn files_with_an_unknown_past_are_named() {
    let folder = repository();
    write(folder.path(), &[("src/a.o", "")]);
    fs::create_dir(folder.path().join("src/empty")).expect("the folder is writable");
    chmod(&folder.path().join("src/a"), 0o400);
    let answer = since(folder.path(), "HEAD").answer().expect("the context is valid");
    assert!(answer.text.starts_with("No known change rebuilds a step\n"), "{}", answer.text);
    assert_eq!(answer.json["change"]["unknownFiles"], serde_json::json!(["src/a.o", "src/empty", "src/a"]));
}

#[test]
fn permissions_that_no_checkout_gives_are_named() {
    for (path, before, after) in [("a", 0o755, 0o744), ("a", 0o644, 0o654), ("a", 0o644, 0o600), ("d", 0o755, 0o700)] {
        let folder = context(&[("Dockerfile", "FROM a\nCOPY . /\n"), ("src/a", "1"), ("src/d/b", "1")]);
        let (dockerfile, src) = (folder.path().join("Dockerfile"), folder.path().join("src"));
        write(&src, &[(".dockerignore", ".dockerignore\nd/b")]);
        for (path, mode) in [("", 0o755), ("a", 0o644), ("d", 0o755), (path, before)] {
            chmod(&src.join(path), mode);
        }
        commit(folder.path());
        let question = Question { dockerfile, ..since(&src, "HEAD") };
        assert!(text(&question).starts_with("Nothing is rebuilt\n"));
        chmod(&src.join(path), after);
        assert!(text(&question).contains(&format!("the permissions of {path}\n")), "{after:o}");
    }
}

#[test]
fn a_removed_folder_counts_even_if_its_files_were_left_out() {
    let folder = repository();
    write(folder.path(), &[("src/old/b.test", "")]);
    commit(folder.path());
    git(folder.path(), "rm --quiet -r src/old");
    assert_eq!(fates(&since(folder.path(), "HEAD")), "crr");
}

#[test]
fn each_commit_changes_the_repository_in_the_context() {
    let folder = context(&[("Dockerfile", "FROM a\nCOPY . /app\nRUN make\n")]);
    commit(folder.path());
    assert!(
        text(&since(folder.path(), "HEAD")).starts_with("No known change rebuilds a step\nAssumed unchanged: .git,")
    );
    commit(folder.path());
    let answer = text(&since(folder.path(), "HEAD~1"));
    assert!(answer.starts_with("Rebuilt from step 2 of 3, COPY . /app (.git changed): 1 min"), "{answer}");
    assert!(answer.contains("Tip: add .git to .dockerignore"), "{answer}");
}

#[test]
fn a_dockerfile_outside_the_context_is_compared() {
    let folder = repository();
    let of =
        |name: &str| Question { dockerfile: folder.path().join(name), ..since(&folder.path().join("src"), "HEAD") };
    write(folder.path(), &[("Dockerfile", "FROM a:1\nCOPY . .\nUSER u\nRUN make\n")]);
    symlink("Dockerfile", folder.path().join("Linked")).expect("the folder is writable");
    commit(folder.path());
    write(folder.path(), &[("Dockerfile", "FROM a:2\nCOPY . .\n"), ("New", "FROM a:1\nCOPY . .\n")]);
    assert_eq!(["Dockerfile", "Linked", "New"].map(|name| fates(&of(name))), ["rr"; 3]);
    write(folder.path(), &[("Dockerfile", "FROM a:1\nCOPY . .\nRUN make\n")]);
    assert!(text(&of("Dockerfile")).contains("RUN make (an instruction before it changed or was removed)"));
    write(folder.path(), &[("Dockerfile", "FROM a:1\nCOPY . .\n")]);
    assert!(text(&of("Dockerfile")).starts_with("Nothing is rebuilt\nThe image still changes"));
}

#[test]
fn submodules_are_compared_file_by_file() {
    let folder = repository();
    let inner = folder.path().join("src/lib");
    write(&inner, &[("x", "1"), ("x.test", "1")]);
    write(folder.path(), &[(".dockerignore", "**/*.test\n**/.git\n")]);
    commit(&inner);
    commit(folder.path());
    for (name, expected) in [("x.test", "ccc"), ("x", "crr")] {
        write(&inner, &[(name, "2")]);
        commit(&inner);
        assert_eq!(fates(&since(folder.path(), "HEAD")), expected);
    }
}

#[test]
fn an_outer_dockerfile_changes_the_ignore_file_of_each_classic_build() {
    for (builder, rules, expected) in [
        (Builder::Classic, Some("*.log"), "crr"),
        (Builder::Classic, Some(".dockerignore"), "ccc"),
        (Builder::Classic, None, "ccc"),
        (Builder::BuildKit, Some("*.log"), "ccc"),
    ] {
        let folder = context(&[("Dockerfile", "FROM busybox\nCOPY . .\nRUN echo built\n"), ("app/main.txt", "1")]);
        write(folder.path(), &Vec::from_iter(rules.map(|rules| ("app/.dockerignore", rules))));
        commit(folder.path());
        let (context, options) = (folder.path().join("app"), Options { builder, ..Options::default() });
        let asked = Question { context, options, ..since(folder.path(), "HEAD") };
        assert_eq!(fates(&asked), expected, "{builder:?} {rules:?}");
    }
}
