//! Records drawn cases on the cluster of `.ci/cluster`, each twice and in namespaces of its own.
//! A case that differs from both runs is recorded twice more.

use std::path::PathBuf;
use std::time::Duration;

use clustersim_objects::print::look::Look;
use clustersim_real::clock::{monotonic, unix_seconds};
use clustersim_real::kubectl::Kubectl;
use clustersim_real::threads;
use serde_json::json;

use super::{Case, Course, Step, agreeing_seed, compare, generator};

/// The time between the starts of two runs. It leaves two cores about half idle.
const SPACING: Duration = Duration::from_millis(1370);

/// The client of the cluster, and the only folder that a test can write to.
pub fn real_cluster() -> (Kubectl, PathBuf) {
    let folder = std::fs::read_to_string("/run/real-cluster").expect("the test runs inside `.ci/cluster run`");
    let folder = PathBuf::from(folder.trim());
    (Kubectl::new(&folder.join("kubeconfig"), "test").unwrap(), folder)
}

fn take(kubectl: &Kubectl, namespace: &str, step: &Step) {
    let run = |arguments: &[&str], input: &str| kubectl.run(&[arguments, &["--namespace", namespace]].concat(), input);
    let result = match step {
        Step::Create(object) => run(&["create", "--validate=false", "--filename=-"], &object.to_string()),
        Step::DeletePods { grace } => {
            let period = format!("--grace-period={}", grace.map_or(-1, u64::cast_signed));
            run(&["delete", "pods", "--all", "--wait=false", &period, &format!("--force={}", *grace == Some(0))], "")
        }
        Step::Patch { resource, name, part, body } => run(
            &["patch", resource, name, "--subresource", part.as_deref().unwrap_or(""), "--patch", &body.to_string()],
            "",
        ),
    };
    result.unwrap();
}

/// Takes the steps of a case, and returns the time of its end.
fn play(kubectl: &Kubectl, namespace: &str, case: &Case) -> u64 {
    let mut start = None;
    let wait = |start: Option<u64>, seconds: u64| {
        let elapsed = start.map_or(0, |start| monotonic() - start);
        threads::pause(Duration::from_secs(seconds).saturating_sub(Duration::from_nanos(elapsed)));
    };
    for (at, step) in &case.steps {
        wait(start, *at);
        take(kubectl, namespace, step);
        start.get_or_insert_with(monotonic);
    }
    wait(start, case.seconds);
    let end = monotonic();
    kubectl
        .run(
            &["delete", "jobs,pods", "--all", "--wait=false", "--now", "--ignore-not-found", "--namespace", namespace],
            "",
        )
        .unwrap();
    end
}

fn record(kubectl: &Kubectl, cases: &mut [Case]) {
    let prefix = format!("case-{}-", unix_seconds());
    let numbers = Vec::from_iter(0..2 * cases.len());
    let namespace = |name: String| json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
    let namespaces = Vec::from_iter(numbers.iter().map(|number| namespace(format!("{prefix}{number}"))));
    take(kubectl, "default", &Step::Create(json!({ "apiVersion": "v1", "kind": "List", "items": namespaces })));
    let mut watches =
        ["/api/v1/pods", "/apis/batch/v1/jobs", "/api/v1/events"].map(|path| kubectl.watch(path).unwrap());
    let ends = threads::for_all(&numbers, |number| {
        threads::pause(SPACING * (*number as u32 + 2));
        play(kubectl, &format!("{prefix}{number}"), &cases[number % cases.len()])
    });

    let mut changes = Vec::from_iter(watches.iter_mut().flat_map(|watch| watch.take_lines()));
    assert!(watches.iter().all(|watch| !watch.has_ended), "a watch has ended");
    changes.sort_by_key(|(at, _)| *at);
    let mut courses = vec![Course::default(); numbers.len()];
    for (at, change) in changes {
        let number = change
            .text("object.metadata.namespace")
            .strip_prefix(&prefix)
            .map(|number| number.parse::<usize>().unwrap());
        if let Some(number) = number
            && at <= ends[number]
        {
            courses[number].see(at as f64 / 1e9, &change["object"], change["type"] == "DELETED");
        }
    }
    let version = kubectl.json(&["version"]).unwrap();
    for (number, course) in courses.into_iter().enumerate() {
        let case = &mut cases[number % cases.len()];
        case.release = version.text("serverVersion.gitVersion").to_owned();
        case.runs.push(course);
    }
}

#[test]
#[ignore = "real-pods: needs .ci/cluster"]
fn drawn_cases_agree_with_a_real_cluster_or_have_a_named_difference() {
    let (kubectl, folder) = real_cluster();
    let mut cases = Vec::from_iter(crate::runs::seeds(200).into_iter().map(generator::draw));
    record(&kubectl, &mut cases);
    let accepted = super::accepted();

    // A real kubelet races with its containers, and two runs can take the same rare turn.
    let differs = |case: &Case| !accepted.contains_key(&case.name) && agreeing_seed(case).is_err();
    let mut doubtful = Vec::from_iter(cases.extract_if(.., |case| differs(case)));
    if !doubtful.is_empty() {
        println!("recorded again: {:?}", Vec::from_iter(doubtful.iter().map(|case| &case.name)));
        record(&kubectl, &mut doubtful);
        cases.append(&mut doubtful);
    }

    std::fs::write(
        folder.join("generated.jsonl"),
        String::from_iter(cases.iter().map(|case| format!("{}\n", json!(case)))),
    )
    .unwrap();
    cases.retain(|case| !accepted.contains_key(&case.name));
    let wrong = String::from_iter(compare(&Vec::from_iter(&cases)).into_iter().filter_map(Result::err));
    assert!(wrong.is_empty(), "{wrong}");
}
