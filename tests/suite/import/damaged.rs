//! The reader of dumps refuses what is too large, never panics, and loses no object in silence.

use std::io::{Cursor, Write};

use clustersim_base::random::Seed;
use clustersim_import::{Cluster, Options};
use clustersim_manifest::kubectl_yaml;
use serde_json::{Value, json};

use super::list;

pub const NODE: &str = "apiVersion: v1\nkind: Node\nmetadata:\n  name: a\nstatus:\n  allocatable:\n    pods: \"9\"\n";
pub const BUDGET: &str = "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata:\n  name: a\nspec: {}\n";

pub fn tar<'a>(files: impl IntoIterator<Item = (String, &'a [u8])>) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = tar::Header::new_ustar();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, bytes).unwrap();
    }
    archive.into_inner().unwrap()
}

pub fn zip(name: &str, bytes: &[u8]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
    archive.write_all(bytes).unwrap();
    archive.finish().unwrap().into_inner()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn read(bytes: &[u8]) -> Result<Cluster, String> {
    clustersim_import::bytes("dump", bytes, &Options::default()).map_err(|errors| errors[0].to_string())
}

#[test]
fn each_limit_is_named() {
    // The members of a gzip file follow each other: this one unpacks to 4 GiB.
    let endless = [gzip(NODE.as_bytes()), gzip(&[b' '; 1 << 20]).repeat(4096)].concat();
    let nested = (0..7).fold(NODE.as_bytes().to_vec(), |bytes, _| gzip(&bytes));
    let mut header = tar::Header::new_ustar();
    header.set_size(3 << 30);
    header.set_cksum();
    let large = [header.as_bytes(), NODE.as_bytes(), &[b' '; 2 << 20]].concat();
    let mut claiming = zip("a.yaml", NODE.as_bytes());
    let list_of_files = claiming.windows(4).position(|mark| mark == b"PK\x01\x02").unwrap();
    claiming[list_of_files + 27] = 0x70;
    let cases = [
        (endless, "250 times its size"),
        (claiming, "250 times its size"),
        (nested, "6 archives"),
        (large, "2 GiB"),
        (format!("{{\"apiVersion\": \"v1\", \"items\": [{}", "{},".repeat(1_000_001)).into(), "1,000,000 objects"),
        (format!("{NODE}a: {}{}\n", "[".repeat(9999), "]".repeat(9999)).into(), "dump:8:"),
        (format!("{NODE}a:\n{}b\n", "- ".repeat(9999)).into(), "64"),
        (format!("{{\"apiVersion\": {}{}}}", "[".repeat(9999), "]".repeat(9999)).into(), "64"),
    ];
    for (bytes, limit) in cases {
        let error = read(&bytes).map(|_| ()).unwrap_err();
        assert!(error.contains(limit), "{limit}: {error}");
    }
}

/// A node and three budgets in each format, and whether its end shows that it is complete.
fn forms() -> Vec<(Vec<u8>, bool)> {
    let object = |text: &str| clustersim_manifest::parse_quickly(text).unwrap();
    let budgets = ["x", "w", "z"].map(|name| object(&BUDGET.replace("name: a", &format!("name: {name}"))));
    let all: Vec<Value> = [object(NODE)].into_iter().chain(budgets).collect();
    let (yaml, json) = (kubectl_yaml::document(&list(&all)), format!("{:#}", list(&all)));
    let texts: Vec<String> = all.iter().map(kubectl_yaml::document).collect();
    let archive = tar(texts.iter().enumerate().map(|(number, text)| (format!("{number}.yaml"), text.as_bytes())));
    vec![
        (gzip(yaml.as_bytes()), true),
        (zip("a.json", json.as_bytes()), true),
        (gzip(&archive), true),
        (archive, true),
        (yaml.into(), true),
        (json.into(), true),
        (json!(all).to_string().into(), true),
        (texts.join("---\n").into(), false),
        (all.iter().map(|object| format!("--- {object}\n")).collect::<String>().into(), false),
    ]
}

/// The budgets and the objects of unknown kinds, if the import has no warning.
fn silently_read(bytes: &[u8]) -> Option<usize> {
    let cluster = read(bytes).ok().filter(|cluster| cluster.warnings.is_empty())?;
    let count = |text: &str| text.split(' ').next()?.parse::<usize>().ok();
    let others = cluster.summary.iter().filter_map(|line| count(line.strip_prefix("Not modelled: ")?));
    Some(count(cluster.summary[0].split(", ").nth(2)?)? + others.sum::<usize>())
}

#[test]
fn a_dump_that_is_cut_anywhere_is_refused_or_whole() {
    for (bytes, shows_its_end) in forms() {
        assert_eq!(silently_read(&bytes), Some(3));
        for cut in (0..bytes.len()).step_by(bytes.len() / 400 + 1).map(|length| &bytes[..length]) {
            let text = String::from_utf8_lossy(cut);
            let begun = text.matches("PodDisruptionBudget").count();
            let expected = if shows_its_end { 3 } else { begun };
            assert!(silently_read(cut).is_none_or(|found| found == expected), "{text}");
        }
    }
}

#[test]
fn a_lone_carriage_return_hides_no_item() {
    let item = |text: &str| format!("- {}", text.trim_end().replace('\n', "\n  "));
    for gap in ["\r", "\n\r"] {
        let text = format!("apiVersion: v1\nitems:\n{}{gap}{}\nkind: List\n", item(NODE), item(BUDGET));
        assert_eq!(silently_read(text.as_bytes()), Some(1), "{gap:?}");
    }
}

#[test]
fn a_damaged_byte_causes_no_panic_and_no_silent_loss() {
    const BYTES: &[u8] = b"\n\r\t \"'#&*-:{}[],|>!%\\\0\xff0aZ";
    let mut random = Seed(1).stream("damage");
    for (whole, _) in forms() {
        for _ in 0..250 {
            let (mut bytes, at, byte) = (whole.clone(), random.index(whole.len()), BYTES[random.index(BYTES.len())]);
            match random.below(3) {
                0 => bytes[at] = byte,
                1 => bytes.insert(at, byte),
                _ => drop(bytes.remove(at)),
            }
            // A comment is no loss.
            let is_whole = silently_read(&bytes).is_none_or(|found| found == 3 || byte == b'#');
            assert!(is_whole, "{}", String::from_utf8_lossy(&bytes));
        }
    }
}
