//! An import names each file and each text that it does not use.

use std::fs;

use clustersim_import::Options;

use super::damaged::{BUDGET, NODE, tar, zip};
use super::{imported, of_text, recorded, start};
use crate::program::{complaints, printed, status};
use crate::whatif::sim_line;

#[test]
fn each_file_that_gives_no_objects_is_named_in_folders_and_archives() {
    let forbidden = "Error from server (Forbidden): poddisruptionbudgets.policy is forbidden: User \"a\" cannot list\n";
    let answer =
        serde_json::json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": forbidden[31..] });
    let quoted = format!("Apply this one day\n{BUDGET}");
    // The file, its bytes, whether it makes a verdict unsure, and whether budgets are unknown.
    let cases: [(&str, Vec<u8>, bool, bool); 14] = [
        ("a.yaml", Vec::new(), true, false),
        ("pdb.yaml", Vec::new(), true, true),
        ("a.txt", forbidden.into(), true, true),
        ("a.json", answer.to_string().into(), true, true),
        ("b/c/a.yaml", forbidden.into(), true, true),
        ("a.out", "error: the server doesn't have a resource type \"pdb\"\n".into(), true, true),
        ("pdb.txt", "NAME   MIN AVAILABLE\nweb    1\n".into(), true, true),
        ("b/c/more.zip", zip("a.yaml", BUDGET.as_bytes()), true, false),
        ("more.xz", b"\xfd7zXZ\0".into(), true, false),
        ("nodes.txt", "NAME   STATUS\na      Ready\n".into(), false, false),
        ("README.md", BUDGET.into(), false, false),
        ("todo.txt", quoted.into(), false, false),
        ("b/c/a.log", BUDGET.into(), false, false),
        ("b/c/a.bin", vec![7; 1100 << 10], false, false),
    ];
    for (name, bytes, is_skipped, lacks_budgets) in cases {
        let files = [("all.yaml".to_owned(), NODE.as_bytes().to_vec()), (name.to_owned(), bytes)];
        let archive = tar(files.iter().map(|(name, bytes)| (format!("dump/{name}"), &bytes[..])));
        for cluster in [imported(&files), imported(&[("dump.tar".to_owned(), archive)])].map(Result::unwrap) {
            assert!(cluster.warnings.concat().contains(name), "{name}: {:?}", cluster.warnings);
            assert!(cluster.summary[0].contains("0 PodDisruptionBudgets"), "{name}");
            let known = start(&cluster, &[]).plan.imported.clone().unwrap().knowledge;
            let is_unknown = known.unknown_kinds(true).any(|kind| kind == "PodDisruptionBudget");
            assert_eq!((known.skipped_files.len() == 1, is_unknown), (is_skipped, lacks_budgets), "{name}");
            assert_eq!(cluster.unused_files.len(), usize::from(!is_skipped), "{name}");
        }
    }
}

#[test]
fn a_document_on_the_line_of_its_marker_is_read() {
    assert!(recorded("inline-document.yaml", &Options::default()).summary[0].contains("1 PodDisruptionBudget"));
    let flow = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: a}, spec: {}}";
    for budget in
        [format!("--- {flow}"), format!("---\t{flow} # a\n"), format!("---{BUDGET}"), format!("--- # a\n{BUDGET}")]
    {
        let cluster = of_text(format!("{NODE}{budget}")).unwrap();
        assert!(cluster.summary[0].contains("1 PodDisruptionBudget") && cluster.warnings.is_empty(), "{budget}");
    }
}

#[test]
fn a_note_within_a_dump_is_left_out_with_its_line() {
    let list = |items: &str| {
        format!("apiVersion: v1\nitems:\n- {}kind: List\n", items.replace('\n', "\n  ").trim_end_matches(' '))
    };
    let parts = [list(NODE), list(BUDGET)];
    for note in
        ["exported on Monday", "Note: ask: why", "ops@host:~$ kubectl get pdb", "[INFO] done", "--- budgets ---"]
    {
        for at in 0..=parts.len() {
            let (before, after) = (parts[..at].concat(), parts[at..].concat());
            let cluster = of_text(format!("{before}{note}\n{after}")).unwrap();
            assert!(cluster.summary[0].starts_with("1 node, 0 running pods, 1 PodDisruptionBudget"), "{note}");
            let line = format!("dump:{}", before.lines().count() + 1);
            assert!(cluster.warnings.concat().ends_with(&line), "{note}: {:?}", cluster.warnings);
        }
    }
}

#[test]
fn whatif_names_unused_files_in_all_reports_and_folds_many() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    ["dump/a/b", "k8s"].iter().for_each(|name| fs::create_dir_all(path(name)).unwrap());
    fs::copy("tests/whatif/cases/cluster.yaml", path("dump/all.yaml")).unwrap();
    fs::copy("tests/whatif/cases/helm-upgrade.yaml", path("k8s/web.yaml")).unwrap();
    (10..40).for_each(|number| fs::write(path(&format!("dump/a/b/{number}.log")), "a").unwrap());
    fs::write(path("k8s/values.txt"), "a").unwrap();
    let ask = |flag: &str| {
        let arguments = [&path("dump"), "--apply", &path("k8s"), "--markdown", &path("a.md"), flag];
        sim_line("whatif --complete --seed 1 --no-output", &arguments)
    };
    let (folded, listed) = (ask("--json"), ask("--verbose"));
    assert_eq!(status(&folded), 0);
    assert!(complaints(&folded).contains(" more") && !complaints(&folded).contains("39.log"));
    for report in [printed(&folded), complaints(&listed), &fs::read_to_string(path("a.md")).unwrap()] {
        assert!(report.contains("39.log") && report.contains("values.txt"), "{report}");
    }
    fs::write(path("k8s/more.zip"), zip("a.yaml", BUDGET.as_bytes())).unwrap();
    let unsure = ask("--verbose");
    assert!(status(&unsure) == 4 && printed(&unsure).contains("more.zip (it is an archive)"));
}
