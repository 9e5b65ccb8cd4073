//! The state of a checkout changes no verdict.

use super::syncs::fleet;
use super::{Repository, action};
use crate::program::{printed, status};

const WEB: &str = "web/web.yaml";
const MERGE: &str = "git -c user.name=a -c user.email=a@example.com merge -q --no-edit";

#[test]
fn sparse_checkouts_line_ends_and_plain_links_give_the_same_answer() {
    let answers = [
        "true",
        "git sparse-checkout set web",
        "git sparse-checkout set --sparse-index web",
        "git config core.autocrlf true; git rm -qrf .; git reset -q --hard",
        "echo '* text eol=crlf' >.git/info/attributes; git rm -qrf .; git reset -q --hard",
        "git config core.symlinks false; git rm -qrf .; git reset -q --hard",
    ]
    .map(|state| {
        let repository = fleet(&[]);
        repository.write("late/script.txt", "a\nb\n");
        repository.write("late/own.bat", "a\r\n");
        std::os::unix::fs::symlink("../late/script.txt", repository.file("web/link.txt")).unwrap();
        repository.commit();
        repository.shell(state);
        repository.edit(WEB, "web:1", "web:2");
        repository.expect(&["--since=HEAD", "."], 0, &["shop/web: 2 pods replaced"])
    });
    for answer in &answers {
        assert_eq!(*answer, answers[0]);
    }
}

#[test]
fn a_file_that_leaves_git_is_deleted_although_it_stays_on_the_disk() {
    let repository = fleet(&[]);
    repository.shell("git mv late/notes.yaml web/notes.yaml");
    repository.write("late/README.md", "empty");
    repository.commit();
    repository.shell(&format!("echo {WEB} >.gitignore; git rm -q --cached {WEB}"));
    repository.expect(&["--since=HEAD", "."], 1, &["shop/web is deleted"]);
}

#[test]
fn a_new_commit_of_a_submodule_without_its_files_is_not_known() {
    let repository = fleet(&[]);
    std::fs::create_dir(repository.file("web/base")).unwrap();
    let point_to = |digit: &str| {
        repository.shell(&format!("git update-index --add --cacheinfo 160000,{},web/base", digit.repeat(40)));
    };
    point_to("1");
    repository.shell("git -c user.name=a -c user.email=a@example.com commit -qm submodule");
    repository.expect(&["--since=HEAD", "."], 0, &["nothing changes"]);
    point_to("2");
    repository.expect(&["--since=HEAD", "."], 4, &["is not checked out"]);
}

/// The branch `topic` has a new image. Meanwhile, `trunk` has scaled up, added and removed objects.
fn diverged() -> Repository {
    let repository = fleet(&[]);
    repository.shell("git branch -m trunk; git branch topic; git mv late/notes.yaml late/hints.yaml");
    repository.edit("late/hints.yaml", "notes", "hints");
    repository.edit(WEB, "replicas: 2", "replicas: 3");
    repository.edit("blog/blog.yaml", "name: blog", "name: news");
    repository.commit();
    repository.shell("git tag deployed; git checkout -q topic");
    repository.edit(WEB, "web:1", "web:2");
    repository.commit();
    repository
}

#[test]
fn a_branch_that_has_moved_on_gives_the_answer_of_the_merge() {
    let repository = diverged();
    let since_trunk = ["--since=trunk", "."];
    let (unmerged, _) = repository.expect(&since_trunk, 0, &["shop/web: 3 pods replaced", "which has moved on"]);
    repository.expect(&["--since=deployed", "."], 1, &["blog/news is deleted", "without a merge"]);
    for (old, new, words) in [
        ("env: []", "envFrom: [{ configMapRef: { name: notes } }]", "needs ConfigMap shop/notes"),
        ("replicas: 2", "replicas: 4", "can't be merged"),
    ] {
        repository.edit(WEB, old, new);
        repository.expect(&since_trunk, 4, &[words]);
        repository.shell("git checkout -q .");
    }
    repository.shell(&format!("{MERGE} trunk"));
    assert_eq!(repository.expect(&since_trunk, 0, &[]).0["effects"], unmerged["effects"]);
}

#[test]
fn the_action_does_not_blame_a_pull_request_for_later_commits_of_its_base() {
    for checked_out in ["merged", "topic"] {
        let repository = diverged();
        let commit =
            |name| printed(&repository.command("git").args(["rev-parse", name]).output().unwrap()).trim().to_owned();
        let [base, head] = ["topic^", "topic"].map(commit);
        repository.shell(&format!("git checkout -qb merged trunk; {MERGE} topic"));
        repository.shell(&format!("git clone -q --depth=1 --branch={checked_out} \"file://$PWD\" ../clone"));
        let inputs = [
            ("INPUT_PATH", "."),
            ("INPUT_ARGS", "--seed=1"),
            ("INPUT_SINCE", &base),
            ("PULL_BASE", &base),
            ("PULL_HEAD", &head),
            ("PULL_BRANCH", "trunk"),
        ];
        let (output, summary, _) = action(&repository, &inputs);
        assert!(
            status(&output) == 0 && summary.contains("3 pods replaced") && !summary.contains("without a merge"),
            "{output:?}"
        );
    }
}
