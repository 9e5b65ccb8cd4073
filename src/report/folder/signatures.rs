//! Identifies the files of `sim` by their content, where no ledger lists them.
//!
//! Versions up to 0.5.0 kept no ledger, and a copy of a folder may lack that hidden file. Working
//! files, which change while a command runs, are never listed. A signature does not show edits.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use clustersim_simulator::engine::external_policy::{DECISIONS_FILE, Timing};
use serde_json::Value;

use super::{EXPLANATION, MARKER, entries};
use crate::{SCENARIO_FILE, saved};

/// The subfolder with the journals and logs of a real run.
pub const PROCESSES: &str = "processes";
const JOURNAL: &str = "journal.jsonl";

/// The columns that the header of each table has had in all versions.
const TABLES: [(&str, &str); 32] = [
    ("allocation", "workload,sc_policy,tune,seed,total_gpus,0,1,"),
    ("api", "time,server,cpu,memory_bytes,seats,queued,answered,refused,"),
    ("api-requests", "client,verb,resource,level,answered,refused,timed_out,"),
    ("autoscaling", "time,autoscaler,metric,current,target,replicas,wanted,limited_by"),
    ("batch-jobs", "namespace,name,queue,pods,gpus,arrived,scheduled,ended,wait,"),
    ("calls", "time,since,caller,callee,sent,ok,retries,mean,failure"),
    ("compare", "figure,unit,a,b,difference"),
    ("cost", "time,nodes,starting,hourly_cost,cost,node_hours,pods_moved,"),
    ("differences", "figure,unit,a,b,difference,low,high"),
    ("disruptions", "fault,target,at,workload,detected,evicted,evicted_last,"),
    ("docker-containers", "container,starts,exit_codes,state,restart_count"),
    ("docker-events", "time,container,type,event,attributes"),
    ("etcd", "time,member,role,term,commit,applied,revision,db_bytes"),
    ("events", "time,kind,object,what,cause"),
    ("fragmentation", "workload,sc_policy,tune,seed,0,1,"),
    ("history", "called,returned,client,operation,outcome,revision,member"),
    ("images", "time,action,image,node,pod,registry,result,seconds,"),
    ("incidents", "time,kind,object,seconds,failed_requests,cause"),
    ("jobs", "namespace,name,cronjob,scheduled,start,end,result,reason,attempts"),
    ("latencies", "service,latency,requests"),
    ("machines", "node,group,instance_type,zone,capacity_type,price,ordered,joined,"),
    ("nodes", "time,node,ready,pods,cpu_requested,memory_requested"),
    ("placement", "time,namespace,pod,node,event"),
    ("placements", "number,pod,node,gpus"),
    ("pods", "namespace,name,uid,workload,node,created,scheduled,started,ready,deleted,restarts,end"),
    ("recovery", "fault,target,at,workload,detected,evicted,evicted_last,"),
    ("replicas", "time,workload,kind,desired,ready,available,serving"),
    ("sweep", "seed,digest,held,expectations_failed,violations"),
    ("traffic", "time,service,sent,ok,refused,reset,timeout,p50,p99"),
    ("unplaced", "cpu_milli,num_gpu,gpu_milli,num_pod"),
    ("validation", "milestone,unit,kind,run,value"),
    ("waits", "queue,pods,mean,p50,p95,longest"),
];

/// JSON files with `"format": 1`, and further keys that they have.
const JSON_RESULTS: [(&str, &[&str]); 5] = [
    ("summary.json", &["name", "digest", "held"]),
    ("whatif.json", &["cluster", "verdict"]),
    ("whatif.json", &["cluster", "asConfigured"]),
    ("shake.json", &["scenario", "neverFired"]),
    ("validation.json", &["scenario", "milestones"]),
];

const PICTURES: &str = "api autoscaling allocation clients compare cost differences docker-containers etcd figure gantt \
                        images placement recovery sweep traffic utilisation validation waits whatif";
/// Our pictures have no metadata, and their pixels begin with the fixed code table of fdeflate.
const PIXELS: &[u8] = b"IDAT\x78\x01\xed\xc0\x03\xa0\x24\x59";
const PIXELS_OFFSET: usize = 37;

/// The main results of commands that this folder has. Users don't edit these.
pub fn results(dir: &Path) -> Vec<&'static str> {
    let mut found = Vec::new();
    if has_record(dir) {
        found.push(saved::FILE);
    }
    for (name, keys) in JSON_RESULTS {
        let json = json(&dir.join(name));
        if json["format"] == 1 && keys.iter().all(|key| json.get(key).is_some()) {
            found.push(name);
        }
    }
    found
}

/// All files in and below a folder that have our signatures, apart from working files.
pub fn recognised(dir: &Path) -> Vec<String> {
    let results = results(dir);
    let mut found = Vec::from_iter(results.iter().map(|name| (*name).to_owned()));
    found.extend(entries(dir).into_iter().filter(|name| is_report(dir, name)));
    // Users write files like the following ones, too. So they count only beside their result.
    if (results.contains(&saved::FILE) || is_working_file(dir, JOURNAL)) && is_scenario_of_run(dir) {
        found.push(SCENARIO_FILE.to_owned());
    }
    if results.contains(&saved::FILE) && Timing::read(&head(&dir.join(DECISIONS_FILE))).is_some() {
        found.push(DECISIONS_FILE.to_owned());
    }
    if results.contains(&"whatif.json") {
        found.extend(of_whatif(dir));
    }
    if results.contains(&"shake.json") {
        found.extend(of_shake(dir));
    }
    found.extend(of_validation(dir));
    found.retain(|name| is_file(&dir.join(name)));
    found
}

/// Whether this is a file of ours that a running command changes, or removes at its end.
pub fn is_working_file(dir: &Path, name: &str) -> bool {
    let path = dir.join(name);
    let Ok(found) = path.symlink_metadata() else { return false };
    let is_empty = found.is_file() && found.len() == 0;
    // Only a server that was killed leaves its credentials and sockets.
    let is_of_server = || dir.join(MARKER).exists() && is_working_file(dir, JOURNAL);
    let text = head(&path);
    match name {
        MARKER => is_empty || text == EXPLANATION,
        JOURNAL => {
            let header: Value = text.lines().next().and_then(|line| line.parse().ok()).unwrap_or_default();
            let mut keys = header.as_object().into_iter().flat_map(|fields| fields.keys());
            header["format"].is_u64() && keys.all(|key| key == "format" || key == "rules")
        }
        "finished-runs.jsonl" => is_empty || text.starts_with(r#"{"scenario":""#) && text.contains(r#"","build":""#),
        "kubeconfig" | "sim-control" => {
            is_of_server() && text.matches("server: ").count() == 1 && text.contains("name: clustersim")
        }
        "open.html" => is_of_server() && text.starts_with(r#"<!doctype html><meta http-equiv="refresh""#),
        _ => {
            name.ends_with(".sock")
                && (found.file_type().is_socket() || found.is_symlink())
                && is_working_file(dir, "sim-control")
        }
    }
}

fn is_report(dir: &Path, name: &str) -> bool {
    let path = dir.join(name);
    match name.rsplit_once('.').unwrap_or_default() {
        (stem, "csv") => TABLES.iter().any(|(table, columns)| {
            *table == stem && head(&path).lines().next().is_some_and(|header| header.contains(columns))
        }),
        (stem, "parquet") => is_report(dir, &format!("{stem}.csv")) && is_our_parquet(&path),
        (stem, "png") if PICTURES.split(' ').any(|picture| picture == stem) => {
            first_bytes(&path).get(PIXELS_OFFSET..).is_some_and(|rest| rest.starts_with(PIXELS))
        }
        (stem, "svg") => {
            is_report(dir, &format!("{stem}.png")) && head(&path).starts_with(clustersim_canvas::SVG_SIGNATURE)
        }
        ("report", "html") => head(&path).contains("<title>clustersim</title>"),
        ("docker-commands", "txt") => has_record(dir) && text(&path).contains("\n(exit code "),
        ("shard", "json") => head(&path).starts_with(r#"{"header":{"format":1,"build":"#),
        _ => false,
    }
}

fn is_our_parquet(path: &Path) -> bool {
    first_bytes(path).starts_with(b"PAR1") && text(path).contains("parquet-rs")
}

fn has_record(dir: &Path) -> bool {
    let path = dir.join(saved::FILE);
    let mut version = [0];
    is_file(&path)
        && File::open(path).and_then(|file| zstd::Decoder::new(file)?.read_exact(&mut version)).is_ok()
        && (2..=saved::VERSION).contains(&version[0])
}

fn is_scenario_of_run(dir: &Path) -> bool {
    let scenario = json(&dir.join(SCENARIO_FILE));
    let summary = json(&dir.join("summary.json"));
    // An interrupted run leaves no summary, or that of an earlier run.
    let has_summary = summary["seed"].is_u64() && !dir.join(MARKER).exists();
    let agrees = ["name", "seed"].iter().all(|key| scenario[key] == summary[key]);
    scenario["version"] == 1 && scenario["seed"].is_u64() && (agrees || !has_summary)
}

fn of_whatif(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    let mut beginnings = vec![("graph.yaml".to_owned(), "version: 1\n# Who calls whom.")];
    let result = json(&dir.join("whatif.json"));
    let is_plain = |name: &&str| !name.contains(['/', '\n']) && !name.starts_with('.');
    let mut folders = vec![("fixes".to_owned(), &result["patches"])];
    for question in ["questions", "repairs"].iter().filter_map(|list| result[list].as_array()).flatten() {
        let name = question["folder"].as_str().and_then(|folder| folder.strip_prefix("questions/")).filter(is_plain);
        folders.extend(name.map(|name| (format!("questions/{name}"), &question["patches"])));
    }
    for (folder, patches) in folders {
        let Some(patches) = patches.as_array().filter(|patches| !patches.is_empty()) else { continue };
        beginnings.extend([
            (format!("{folder}/apply.sh"), "#!/bin/sh\n# Applies the fixes of a check-up."),
            (format!("{folder}/undo.sh"), "#!/bin/sh\n# Undoes the fixes of a check-up."),
            (format!("{folder}/kustomization.yaml"), "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component"),
        ]);
        for patch in patches {
            let Some(file) = patch["file"].as_str().filter(is_plain) else { continue };
            let name = format!("{folder}/{file}");
            if patch["text"] == text(&dir.join(&name)) {
                found.push(name);
            }
        }
    }
    for (name, beginning) in beginnings {
        if head(&dir.join(&name)).starts_with(beginning) {
            found.push(name);
        }
    }
    found
}

fn of_shake(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for number in 1..=json(&dir.join("shake.json"))["findings"].as_array().map_or(0, Vec::len) {
        if is_working_file(&dir.join(number.to_string()), JOURNAL) {
            found.extend(["controller.log", SCENARIO_FILE, JOURNAL].map(|name| format!("{number}/{name}")));
        }
        let scenario = format!("{number}.yaml");
        if text(&dir.join(&scenario)).lines().any(|it| it.starts_with("name: ") && it.ends_with(&format!("-{number}")))
        {
            found.push(scenario);
        }
    }
    found
}

/// A validation that was interrupted leaves these files without a result.
fn of_validation(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for folder in entries(dir).into_iter().filter(|name| name.starts_with("prediction-")) {
        if json(&dir.join(&folder).join("prediction.json"))[0]["milestone"].is_string() {
            found.extend(["prediction.json", SCENARIO_FILE].map(|name| format!("{folder}/{name}")));
        }
    }
    for process in entries(&dir.join(PROCESSES)) {
        // The journal of a process is binary, and has the scenario.
        let journal = text(&dir.join(PROCESSES).join(&process).join("journal-1"));
        if journal.contains('\0') && journal.contains("\"version\"") {
            found.extend(files_of_process(dir, &process));
        }
    }
    found
}

/// The existing files with the names that this process of a real run uses.
pub fn files_of_process(dir: &Path, process: &str) -> Vec<String> {
    let mut names = entries(&dir.join(PROCESSES).join(process));
    names.retain(|name| name.starts_with("journal-") || name.starts_with("wal") || name == "log");
    names.iter().map(|name| format!("{PROCESSES}/{process}/{name}")).collect()
}

/// False for a symbolic link, which is never ours, and for a pipe, whose reader could block.
fn is_file(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.is_file())
}

fn first_bytes(path: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    if is_file(path) {
        _ = File::open(path).and_then(|file| file.take(8192).read_to_end(&mut bytes));
    }
    bytes
}

fn head(path: &Path) -> String {
    String::from_utf8_lossy(&first_bytes(path)).into_owned()
}

fn text(path: &Path) -> String {
    let bytes = if is_file(path) { fs::read(path).unwrap_or_default() } else { Vec::new() };
    String::from_utf8_lossy(&bytes).into_owned()
}

fn json(path: &Path) -> Value {
    text(path).parse().unwrap_or_default()
}
