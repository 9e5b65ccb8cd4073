//! Compares recorded and simulated values, row by row.

use std::collections::{BTreeMap, BTreeSet};

use super::measures::Value;

/// A time needs a reason in `differences.txt` if it lies further than this above the recorded
/// range, in milliseconds. The margins have no effect on a row's verdict.
const SLOWER_MARGIN: i64 = 300;

/// The margin below the recorded range. It is wider because the recording machine was busy.
const FASTER_MARGIN: i64 = 1_000;

/// The margins for long times, in per cent of the longest recorded time. The wider margin applies.
const SLOWER_SHARE: i64 = 5;
const FASTER_SHARE: i64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The simulated median of a time or count lies within the recorded range.
    Within,
    /// The simulated median is shorter than every recorded time.
    Faster,
    /// The simulated median is longer than every recorded time.
    Slower,
    /// Every simulated text occurs in a recording.
    Same,
    /// Only some of the simulated texts occur in a recording.
    Partly,
    /// A count lies outside the recorded range, or no simulated text occurs in a recording.
    Differs,
    /// Only the recordings have the value, or only the simulated runs.
    OneSided,
}

impl Verdict {
    pub fn text(self) -> &'static str {
        match self {
            Verdict::Within => "within the range",
            Verdict::Faster => "faster",
            Verdict::Slower => "slower",
            Verdict::Same => "same",
            Verdict::Partly => "partly",
            Verdict::Differs => "differs",
            Verdict::OneSided => "on one side only",
        }
    }
}

/// The comparison of one recorded scenario.
pub struct Comparison {
    pub scenario: String,
    pub rows: Vec<Row>,
    /// Actions of the driver that are not simulated.
    pub missing: BTreeSet<String>,
}

impl Comparison {
    /// The name of a row in `differences.txt`.
    pub fn name_of(&self, row: &Row) -> String {
        format!("{}: {}: {}", self.scenario, row.action, row.what)
    }
}

/// One measured value, recorded and simulated.
pub struct Row {
    pub action: String,
    pub what: String,
    pub recorded: Values,
    pub simulated: Values,
    pub verdict: Verdict,
}

impl Row {
    pub fn new((action, what): (String, String), recorded: Values, simulated: Values) -> Row {
        let verdict = compare(&recorded, &simulated);
        Row { action, what, recorded, simulated, verdict }
    }

    /// The recorded median of a time in milliseconds, or the simulated one if none was recorded.
    /// `None` for counts and texts.
    pub fn time(&self) -> Option<i64> {
        [&self.recorded, &self.simulated].into_iter().find(|values| values.are_times())?.median()
    }

    /// Whether the simulated median is at most a tenth of the shortest recorded time.
    pub fn is_ten_times_faster(&self) -> bool {
        let times = self.simulated.median().zip(self.recorded.range());
        self.verdict == Verdict::Faster && times.is_some_and(|(median, (first, _))| median * 10 <= first)
    }

    /// Whether `differences.txt` must explain the row.
    pub fn needs_reason(&self) -> bool {
        match self.verdict {
            Verdict::Within | Verdict::Same => false,
            Verdict::Partly | Verdict::Differs | Verdict::OneSided => true,
            Verdict::Faster | Verdict::Slower => {
                let times = self.simulated.median().zip(self.recorded.range());
                let (median, (first, last)) = times.expect("a faster or slower row has times on both sides");
                let margin = |least: i64, share: i64| least.max(last * share / 100);
                median < first - margin(FASTER_MARGIN, FASTER_SHARE)
                    || median > last + margin(SLOWER_MARGIN, SLOWER_SHARE)
            }
        }
    }
}

/// The values of one side, one or more of each run.
#[derive(Clone, Debug, Default)]
pub struct Values {
    values: Vec<Value>,
    /// The number of runs that have a value.
    pub runs: usize,
    last_run: usize,
}

impl Values {
    /// Adds a value of the run with this number. Runs are added one after the other.
    pub fn add(&mut self, run: usize, value: Value) {
        self.values.push(value);
        self.runs += usize::from(run != self.last_run);
        self.last_run = run;
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    fn are_times(&self) -> bool {
        matches!(self.values.first(), Some(Value::Span(_)))
    }

    fn median(&self) -> Option<i64> {
        let numbers = self.numbers();
        numbers.get(numbers.len() / 2).copied()
    }

    /// The smallest and the largest number.
    fn range(&self) -> Option<(i64, i64)> {
        let numbers = self.numbers();
        Some((*numbers.first()?, *numbers.last()?))
    }

    fn numbers(&self) -> Vec<i64> {
        let number = |value: &Value| match value {
            Value::Count(number) | Value::Span(number) => Some(*number),
            Value::Text(_) => None,
        };
        let mut numbers: Vec<i64> = self.values.iter().filter_map(number).collect();
        numbers.sort_unstable();
        numbers
    }

    /// The different texts, the most frequent one first.
    fn texts(&self) -> Vec<(&str, usize)> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for value in &self.values {
            if let Value::Text(text) = value {
                *counts.entry(text).or_default() += 1;
            }
        }
        let mut texts: Vec<(&str, usize)> = counts.into_iter().collect();
        texts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        texts
    }

    pub fn text(&self) -> String {
        if self.is_empty() {
            return "-".to_owned();
        }
        if let (Some(median), Some((first, last))) = (self.median(), self.range()) {
            let is_span = self.are_times();
            let show =
                |number: i64| if is_span { format!("{:.2}", number as f64 / 1000.0) } else { number.to_string() };
            let unit = if is_span { " s" } else { "" };
            let middle = show(median);
            let (first, last) = (show(first), show(last));
            return if first == last {
                format!("{middle}{unit}")
            } else {
                format!("{middle}{unit} ({first} to {last})")
            };
        }
        let texts = self.texts();
        if let [(text, _)] = texts[..] {
            return text.to_owned();
        }
        let more = texts.len().saturating_sub(2);
        let shown = texts.iter().take(2).map(|(text, count)| format!("{text} ({count} of {})", self.values.len()));
        let rest = (more > 0).then(|| format!("{more} more"));
        shown.chain(rest).collect::<Vec<_>>().join("; ")
    }
}

/// Compares the simulated values with the recorded ones.
fn compare(recorded: &Values, simulated: &Values) -> Verdict {
    if recorded.is_empty() || simulated.is_empty() {
        return Verdict::OneSided;
    }
    if let (Some((first, last)), Some(median)) = (recorded.range(), simulated.median()) {
        return match recorded.are_times() {
            _ if (first..=last).contains(&median) => Verdict::Within,
            true if median < first => Verdict::Faster,
            true => Verdict::Slower,
            false => Verdict::Differs,
        };
    }
    let (real, ours) = (recorded.texts(), simulated.texts());
    match ours.iter().filter(|(text, _)| real.iter().any(|(known, _)| known == text)).count() {
        0 => Verdict::Differs,
        known if known == ours.len() => Verdict::Same,
        _ => Verdict::Partly,
    }
}

#[test]
fn a_time_outside_the_recorded_range_is_faster_or_slower() {
    let times =
        |millis: &[i64]| Values { values: millis.iter().copied().map(Value::Span).collect(), ..Values::default() };
    let judge = |simulated: &[i64]| {
        let row = Row::new(Default::default(), times(&[1_620, 2_280, 3_060]), times(simulated));
        (row.verdict, row.needs_reason())
    };
    assert_eq!(judge(&[619]), (Verdict::Faster, true));
    assert_eq!(judge(&[620]), (Verdict::Faster, false));
    assert_eq!(judge(&[1_619]), (Verdict::Faster, false));
    assert_eq!(judge(&[1_620]), (Verdict::Within, false));
    assert_eq!(judge(&[3_060]), (Verdict::Within, false));
    assert_eq!(judge(&[3_061]), (Verdict::Slower, false));
    assert_eq!(judge(&[3_360]), (Verdict::Slower, false));
    assert_eq!(judge(&[3_361]), (Verdict::Slower, true));
    assert_eq!(judge(&[]), (Verdict::OneSided, true));
}
