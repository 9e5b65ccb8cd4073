//! Short names for two runs: what differs between them.

use clustersim_base::SortedSet;
use clustersim_base::text::shorten;
use serde_json::Value;

use super::ComparedRun;

/// The maximum number of settings in a label.
const MOST_SETTINGS: usize = 2;
const LETTERS: usize = 48;

/// The label of each run: its name, seed and settings, as far as they differ. Runs that differ in
/// none of these have the names by which the user called them.
pub fn distinguish(runs: [&ComparedRun; 2]) -> [String; 2] {
    let [a, b] = runs.map(|run| &run.record.scenario);
    let mut labels: [Vec<String>; 2] = Default::default();
    if a.name != b.name {
        labels = [a, b].map(|scenario| vec![scenario.name.to_string()]);
    } else if let [Ok(a), Ok(b)] = runs.map(|run| serde_json::from_str::<Value>(&run.scenario)) {
        let mut differences = Vec::new();
        compare(&mut String::new(), [Some(&a), Some(&b)], &mut differences);
        for (path, values) in differences.iter().take(MOST_SETTINGS) {
            for (label, value) in labels.iter_mut().zip(values) {
                let is_long = path.len() + value.len() >= LETTERS;
                let path = path.rsplit('.').next().filter(|_| is_long).unwrap_or(path);
                label.push(shorten(&format!("{path}={value}"), LETTERS));
            }
        }
        if differences.len() > MOST_SETTINGS {
            let more = format!("{} more", differences.len() - MOST_SETTINGS);
            labels.iter_mut().for_each(|label| label.push(more.clone()));
        }
    }
    if a.seed != b.seed {
        for (label, scenario) in labels.iter_mut().zip([a, b]) {
            label.push(format!("seed {}", scenario.seed));
        }
    }
    let named =
        |(label, run): (Vec<String>, &ComparedRun)| if label.is_empty() { run.label.clone() } else { label.join(", ") };
    let [a, b] = labels;
    [(a, runs[0]), (b, runs[1])].map(named)
}

/// A field that differs: its path, as for `--set`, and its values in both runs.
type Difference = (String, [String; 2]);

/// Collects the fields in which two values differ, without the seed.
fn compare(path: &mut String, values: [Option<&Value>; 2], found: &mut Vec<Difference>) {
    if values[0] == values[1] || path == "seed" {
        return;
    }
    let length = path.len();
    match values {
        [a @ (None | Some(Value::Object(_))), b @ (None | Some(Value::Object(_)))] => {
            let objects = [a, b].into_iter().flatten().filter_map(Value::as_object);
            let names: SortedSet<&String> = objects.flat_map(|object| object.keys()).collect();
            for name in names {
                path.push_str(&key(name, length == 0));
                compare(path, values.map(|value| value?.get(name)), found);
                path.truncate(length);
            }
        }
        [Some(Value::Array(a)), Some(Value::Array(b))] if a.len() == b.len() => {
            for place in 0..a.len() {
                path.push_str(&format!("[{place}]"));
                compare(path, [a.get(place), b.get(place)], found);
                path.truncate(length);
            }
        }
        _ => found.push((path.clone(), values.map(words))),
    }
}

/// The part of a path for a field, with its dot. Names with dots of their own are quoted.
fn key(name: &str, is_first: bool) -> String {
    let name = if name.contains(['.', '[', '"']) { format!("[{}]", Value::from(name)) } else { name.to_owned() };
    if is_first || name.starts_with('[') { name } else { format!(".{name}") }
}

fn words(value: Option<&Value>) -> String {
    match value {
        None => "default".to_owned(),
        Some(Value::String(text)) => shorten(text, 24),
        Some(Value::Array(items)) if items.is_empty() => "[]".to_owned(),
        Some(Value::Array(items)) => format!("{} entries", items.len()),
        Some(Value::Object(_)) => "...".to_owned(),
        Some(other) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use clustersim_simulator::engine::record::{Record, ScenarioInfo};

    use super::*;

    fn run(name: &str, seed: u64, scenario: &str) -> ComparedRun {
        let scenario_info = ScenarioInfo { name: name.into(), seed, ..ScenarioInfo::default() };
        let record = Record { scenario: scenario_info, ..Record::default() };
        ComparedRun { label: format!("output/{name}"), scenario: scenario.to_owned(), record }
    }

    #[test]
    fn runs_are_labelled_by_what_differs() {
        let text = |count: u32, seed: u32| {
            format!(r#"{{"name":"web","seed":{seed},"cluster":{{"nodes":[{{"count":{count},"zones":["a"]}}]}}}}"#)
        };
        let (four, six) = (run("web", 1, &text(4, 1)), run("web", 1, &text(6, 1)));
        assert_eq!(distinguish([&four, &six]), ["cluster.nodes[0].count=4", "cluster.nodes[0].count=6"]);
        let other = run("web", 2, &text(4, 2));
        assert_eq!(distinguish([&four, &other]), ["seed 1", "seed 2"]);
        assert_eq!(distinguish([&four, &run("shop", 2, &text(6, 2))]), ["web, seed 1", "shop, seed 2"]);
        assert_eq!(distinguish([&four, &four]), ["output/web", "output/web"]);
    }
}
