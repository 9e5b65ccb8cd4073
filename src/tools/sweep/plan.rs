//! The runs of a sweep, from the arguments of the command line.

use clustersim_analysis::chance::FEWEST_SEEDS;
use clustersim_base::Digest;
use clustersim_base::digest::Digester;
use clustersim_base::text::quoted;
use clustersim_manifest::{Errors, InputError};
use clustersim_scenario::{Source, Warning};
use clustersim_simulation::policy::command_suffix;
use clustersim_simulator::engine::plan::Plan;
use serde::{Deserialize, Serialize};

/// Sweeps with more runs are rejected, since their outcomes would not fit into memory.
const MAX_RUNS: u128 = 1_000_000;

/// The most seeds of a subcommand other than `sim sweep`.
pub(crate) const MAX_SEEDS_OF_QUESTION: u64 = 10_000;

/// A range of seeds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Seeds {
    pub first: u64,
    pub count: u64,
}

impl Seeds {
    /// Parses a range. `A..B` excludes B, and `A..=B` includes it.
    pub fn parse(text: &str) -> Result<Seeds, InputError> {
        let fail = |message: String| {
            InputError::new("--seeds", None, "", message)
                .expecting("\"0..100\" for seeds 0 to 99, or \"0..=100\" for 0 to 100")
        };
        let Some((from, to)) = text.split_once("..") else { return Err(fail(format!("\"{text}\" is not a range"))) };
        let (to, inclusive) = to.strip_prefix('=').map_or((to, false), |to| (to, true));
        let number = |text: &str| match text.trim().parse::<u64>() {
            Ok(number) => Ok(number),
            Err(_) => Err(fail(format!("\"{}\" is not a seed", text.trim()))),
        };
        let (first, last) = (number(from)?, number(to)?);
        let count = (u128::from(last) + u128::from(inclusive)).checked_sub(u128::from(first));
        match count {
            None => Err(fail(format!("the range \"{text}\" ends before it begins"))),
            Some(0) => Err(fail(format!("the range \"{text}\" is empty"))),
            Some(count) if count > MAX_RUNS => {
                Err(fail(format!("{count} seeds are beyond the limit of {MAX_RUNS} runs")))
            }
            Some(count) => Ok(Seeds { first, count: count as u64 }),
        }
    }

    /// Like [`Seeds::parse`], for a question that keeps the outcome of each seed in full.
    pub fn of_question(text: &str) -> Result<Seeds, InputError> {
        let seeds = Seeds::parse(text)?;
        if seeds.count > MAX_SEEDS_OF_QUESTION {
            let message = format!("{} seeds are beyond the limit of {MAX_SEEDS_OF_QUESTION}", seeds.count);
            return Err(InputError::new("--seeds", None, "", message));
        }
        Ok(seeds)
    }

    /// Like [`Seeds::of_question`], for a comparison that must tell a difference from chance.
    pub fn of_comparison(text: &str) -> Result<Seeds, InputError> {
        let seeds = Seeds::of_question(text)?;
        if seeds.count < FEWEST_SEEDS as u64 {
            let error =
                InputError::new("--seeds", None, "", "so few seeds can't tell a difference from chance".to_owned());
            return Err(error.expecting(format!("at least {FEWEST_SEEDS}")));
        }
        Ok(seeds)
    }

    pub fn iter(self) -> impl Iterator<Item = u64> {
        (0..self.count).map(move |number| self.first + number)
    }

    pub fn last(self) -> u64 {
        self.first + (self.count - 1)
    }
}

/// A field of the scenario and its values.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Vary {
    pub path: String,
    pub values: Vec<String>,
}

impl Vary {
    /// Parses `PATH=V1,V2`. A comma within brackets, braces or quotes belongs to a value.
    pub fn parse(text: &str) -> Result<Vary, InputError> {
        let fail = |path: &str, message: &str| {
            InputError::new("--vary", None, path, message.to_owned())
                .expecting("PATH=V1,V2, for example cluster.nodes[0].count=3,6,9")
        };
        let Some((path, values)) = text.split_once('=') else { return Err(fail(text, "no values are given")) };
        let path = path.trim();
        clustersim_manifest::parse_path(path).map_err(|message| fail(path, &message))?;
        if path == "seed" {
            return Err(fail(path, "use --seeds to vary the seed"));
        }
        let values = split(values);
        if values.iter().any(String::is_empty) {
            return Err(fail(path, "a value is empty"));
        }
        if let Some(twice) = values.iter().enumerate().find(|(at, value)| values[..*at].contains(value)) {
            return Err(fail(path, &format!("the value \"{}\" is given twice", twice.1)));
        }
        Ok(Vary { path: path.to_owned(), values })
    }
}

/// Splits at commas outside of brackets, braces and quotes.
fn split(text: &str) -> Vec<String> {
    let (mut values, mut depth, mut quoted, mut escaped) = (vec![String::new()], 0u32, false, false);
    for letter in text.chars() {
        match letter {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '[' | '{' => depth += 1,
            ']' | '}' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                values.push(String::new());
                continue;
            }
            _ => {}
        }
        values.last_mut().expect("there is a first one").push(letter);
    }
    values.into_iter().map(|value| value.trim().to_owned()).collect()
}

/// The scenario with one value for each varied field.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Variation {
    /// In the order of [`Sweep::vary`].
    pub values: Vec<String>,
    /// All settings: the fixed ones, then the varied ones.
    pub sets: Vec<String>,
    /// A digest of the scenario with all settings applied, and of the plan made from it.
    pub content: Digest,
    /// The scenario with all settings applied, except the seed.
    #[serde(skip)]
    source: Source,
    /// The memory that one run needs, in bytes.
    pub memory: u64,
    /// See [`command_suffix`].
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub program: String,
}

impl Variation {
    /// The plan for a seed, the same as of `sim run --seed`.
    pub fn plan(&self, seed: u64) -> Result<Plan, Vec<InputError>> {
        clustersim_scenario::load(&self.source, &[format!("seed={seed}")]).map(|loaded| loaded.plan)
    }
}

/// All runs of a sweep: every variation with every seed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sweep {
    /// The name or file that the user gave.
    pub scenario: String,
    /// The name in the scenario.
    pub name: String,
    pub seeds: Seeds,
    pub vary: Vec<Vary>,
    /// In the order of the values. The last varied field changes first.
    pub variations: Vec<Variation>,
    /// The faults of the first run, as the summary lists them.
    pub faults: Vec<String>,
    #[serde(skip)]
    pub warnings: Vec<Warning>,
    /// Also run the expensive checks.
    pub check_full: bool,
}

impl Sweep {
    /// Parses the arguments and loads every variation. Returns all errors before anything runs.
    pub fn new(scenario: &str, seeds: &str, vary: &[String], sets: &[String]) -> Result<Sweep, Vec<InputError>> {
        let source = clustersim_scenario::find(scenario).map_err(|error| vec![error]);
        Sweep::of_source(scenario, source, seeds, vary, sets)
    }

    /// The same for an input that the caller has tried to read.
    pub fn of_source(
        scenario: &str,
        source: Result<Source, Vec<InputError>>,
        seeds: &str,
        vary: &[String],
        sets: &[String],
    ) -> Result<Sweep, Vec<InputError>> {
        let mut errors = Vec::new();
        let mut keep = |error: InputError| errors.push(error);
        let seeds = Seeds::parse(seeds).map_err(&mut keep);
        let mut varied: Vec<Vary> = Vec::new();
        for text in vary {
            match Vary::parse(text) {
                Ok(vary) if varied.iter().any(|other| other.path == vary.path) => {
                    keep(InputError::new("--vary", None, &vary.path, "is varied twice".to_owned()));
                }
                Ok(vary) => varied.push(vary),
                Err(error) => keep(error),
            }
        }
        let source = source.map_err(|all| errors.extend(all));
        let (Ok(seeds), Ok(source), true) = (seeds, source, errors.is_empty()) else { return Err(errors) };
        let loaded = clustersim_scenario::load(&source, sets)?;
        let combined =
            varied.iter().fold(u128::from(seeds.count), |runs, vary| runs.saturating_mul(vary.values.len() as u128));
        if combined > MAX_RUNS {
            return Err(vec![InputError::new(
                "--vary",
                None,
                "",
                format!("{combined} runs are beyond the limit of {MAX_RUNS}"),
            )]);
        }
        let mut warnings = loaded.warnings;
        let variations = variations(&source, &varied, sets, &mut warnings)?;
        Ok(Sweep {
            scenario: scenario.to_owned(),
            name: loaded.plan.name.to_string(),
            seeds,
            faults: super::summary::timeline(&variations[0].plan(seeds.first)?),
            variations,
            vary: varied,
            warnings,
            check_full: false,
        })
    }

    /// What two sweeps with the same runs have in common.
    pub(super) fn identity(&self) -> (u64, u64, Vec<Digest>) {
        (self.seeds.first, self.seeds.count, self.variations.iter().map(|variation| variation.content).collect())
    }

    /// Whether a sweep from a file is one that [`Sweep::new`] can return.
    pub(super) fn is_valid(&self) -> bool {
        let combinations = self.vary.iter().fold(1, |all, vary| vary.values.len().saturating_mul(all));
        (1..=MAX_RUNS).contains(&(u128::from(self.seeds.count) * combinations as u128))
            && self.seeds.first.checked_add(self.seeds.count - 1).is_some()
            && self.variations.len() == combinations
            && self.variations.iter().all(|variation| variation.values.len() == self.vary.len())
    }

    /// The number of runs.
    pub fn len(&self) -> usize {
        self.variations.len() * self.seeds.count as usize
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The variation and the seed of a run, by its number.
    pub fn run(&self, number: usize) -> (usize, u64) {
        let seeds = self.seeds.count as usize;
        (number / seeds, self.seeds.first + (number % seeds) as u64)
    }

    /// The command that repeats a run.
    pub fn command(&self, variation: usize, seed: u64) -> String {
        let mut line = run_command(&self.scenario, seed, &self.variations[variation].sets);
        if self.check_full {
            line.push_str(" --check full");
        }
        line + &self.variations[variation].program
    }
}

/// The command that simulates a scenario with a seed and with settings.
pub(crate) fn run_command(scenario: &str, seed: u64, sets: &[String]) -> String {
    let mut line = format!("sim run {} --seed {seed}", quoted(scenario));
    for set in sets {
        line.push_str(" --set ");
        line.push_str(&quoted(set));
    }
    line
}

/// All combinations of the varied values. Adds the warnings that only they have.
fn variations(
    source: &Source,
    vary: &[Vary],
    sets: &[String],
    warnings: &mut Vec<Warning>,
) -> Result<Vec<Variation>, Vec<InputError>> {
    let mut combinations: Vec<Vec<String>> = vec![Vec::new()];
    for vary in vary {
        let longer = |values: &Vec<String>| {
            vary.values.iter().map(|value| [&values[..], std::slice::from_ref(value)].concat()).collect::<Vec<_>>()
        };
        combinations = combinations.iter().flat_map(longer).collect();
    }
    let mut errors = Errors::default();
    let mut unique: Vec<InputError> = Vec::new();
    let mut variations = Vec::new();
    for values in combinations {
        let mut all = sets.to_vec();
        all.extend(vary.iter().zip(&values).map(|(vary, value)| format!("{}={value}", vary.path)));
        match clustersim_scenario::load(source, &all)
            .and_then(|loaded| clustersim_scenario::secrets::reloaded_without_values(source, loaded))
        {
            Ok(loaded) => {
                for warning in loaded.warnings {
                    if warnings.iter().all(|known| known.message != warning.message) {
                        warnings.push(warning);
                    }
                }
                let mut content = Digester::default();
                content.bytes(loaded.resolved.as_bytes());
                content.bytes(format!("{:?}", loaded.plan).as_bytes());
                let resolved = Source {
                    file: source.file.clone(),
                    text: loaded.resolved.into_bytes(),
                    folder: source.folder.clone(),
                };
                let memory = clustersim_simulator::engine::plan::memory::estimate(&loaded.plan);
                variations.push(Variation {
                    values,
                    sets: all,
                    content: content.digest(),
                    source: resolved,
                    memory,
                    program: command_suffix(&loaded.plan),
                });
            }
            // The scenario is valid without the varied values, so errors without a place in the
            // file come from those.
            Err(found) => {
                for mut error in found {
                    if error.file == "--set" {
                        error.file = "--vary".to_owned();
                    }
                    // A wrong value gives the same error in every combination.
                    if !unique.contains(&error) {
                        unique.push(error.clone());
                        errors.push(error);
                    }
                }
            }
        }
    }
    if errors.is_empty() { Ok(variations) } else { Err(errors.into_vec()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_of_seeds_are_written_as_in_rust() {
        assert_eq!(Seeds::parse("3..7").unwrap(), Seeds { first: 3, count: 4 });
        assert_eq!(Seeds::parse("3..=7").unwrap(), Seeds { first: 3, count: 5 });
        let top = Seeds::parse("18446744073709551615..=18446744073709551615").unwrap();
        assert_eq!(top.iter().collect::<Vec<_>>(), [u64::MAX]);
        for (text, wrong) in [
            ("5..5", "is empty"),
            ("7..3", "ends before it begins"),
            ("7", "is not a range"),
            ("a..3", "\"a\" is not a seed"),
        ] {
            assert!(Seeds::parse(text).unwrap_err().to_string().contains(wrong), "{text}");
        }
        assert!(Seeds::parse("0..=18446744073709551615").unwrap_err().to_string().contains("beyond the limit"));
    }

    #[test]
    fn a_comma_in_brackets_or_quotes_does_not_end_a_value() {
        let vary = Vary::parse(r#"faults=[],[{"at":"1m","registryDown":{}}],"a,b""#).unwrap();
        assert_eq!(vary.values, ["[]", r#"[{"at":"1m","registryDown":{}}]"#, "\"a,b\""]);
    }

    #[test]
    fn invalid_variations_are_rejected() {
        for (text, wrong) in [
            ("duration", "--vary: duration: no values are given"),
            ("duration=", "a value is empty"),
            ("duration=1m,1m", "the value \"1m\" is given twice"),
            ("seed=1,2", "use --seeds to vary the seed"),
            ("a..b=1", "empty key"),
        ] {
            assert!(Vary::parse(text).unwrap_err().to_string().contains(wrong), "{text}");
        }
    }
}
