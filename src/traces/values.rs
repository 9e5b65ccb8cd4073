//! Parses the values of cells, in the forms in which schedulers and spreadsheets write them.

use clustersim_base::Duration;
use clustersim_base::time::unix_nanos;
use clustersim_manifest::amounts::{self, parse_duration, parse_quantity};

/// The most CPU and memory of a pod or node: the sum over all of them still fits an `i64`.
pub const MOST_AMOUNT: i64 = 1 << 50;

const SECOND: u64 = 1_000_000_000;

/// What a column holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dimension {
    Text,
    Integer,
    /// A whole number, or a share of one GPU.
    Gpus,
    Cpu,
    Memory,
    Span,
    /// A date, or a span since the start of the trace.
    Instant,
}

/// The size of a unit: in thousandths of a core or a GPU, bytes or nanoseconds.
pub type Unit = u64;

impl Dimension {
    pub fn unit(self, word: &str) -> Option<Unit> {
        let word = word.to_ascii_lowercase();
        match self {
            Dimension::Text | Dimension::Integer => None,
            Dimension::Gpus => (word == "percent").then_some(10),
            Dimension::Cpu => match word.as_str() {
                "m" | "milli" | "millis" | "millicores" => Some(1),
                "percent" => Some(10),
                "core" | "cores" | "cpu" | "cpus" | "vcpu" | "vcpus" => Some(1000),
                _ => None,
            },
            Dimension::Memory if word == "b" || word == "bytes" => Some(1),
            Dimension::Memory => {
                let power = "kmgt".find(word.get(..1)?)? as u32 + 1;
                match &word[1..] {
                    "" | "b" => Some(1000_u64.pow(power)),
                    "i" | "ib" => Some(1024_u64.pow(power)),
                    _ => None,
                }
            }
            Dimension::Span | Dimension::Instant => match word.as_str() {
                "ns" => Some(1),
                "us" | "micros" | "microseconds" => Some(1000),
                "ms" | "millis" | "milliseconds" => Some(1_000_000),
                "s" | "sec" | "secs" | "second" | "seconds" => Some(SECOND),
                "m" | "min" | "mins" | "minute" | "minutes" => Some(60 * SECOND),
                "h" | "hr" | "hrs" | "hour" | "hours" => Some(3600 * SECOND),
                "d" | "day" | "days" => Some(86_400 * SECOND),
                _ => None,
            },
        }
    }

    /// A number with a unit of its own (`4 GiB`), or else in the unit of its column.
    fn scaled(self, text: &str, of_column: Unit) -> Option<u64> {
        let number = text.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
        let unit = if number.len() == text.len() { of_column } else { self.unit(&text[number.len()..])? };
        let number = number.trim_end();
        if let Ok(whole) = number.parse::<u64>() {
            return whole.checked_mul(unit);
        }
        match amounts::decimal(number, 9) {
            Some(billionths) if unit == SECOND => billionths.try_into().ok(),
            Some(billionths) => billionths.checked_mul(unit.into())?.div_ceil(SECOND.into()).try_into().ok(),
            None => ((decimal(number)? * unit as f64).round() as u128).try_into().ok(),
        }
    }
}

/// Whether a cell says that it has no value.
pub fn is_missing(text: &str) -> bool {
    const WORDS: [&str; 10] =
        ["", "-1", "n/a", "nan", "nat", "none", "null", "unknown", "unlimited", "partition_limit"];
    !text.starts_with(|first: char| first.is_ascii_digit()) && WORDS.iter().any(|word| word.eq_ignore_ascii_case(text))
}

/// A number as spreadsheets write it: `1000`, `1000.0`, `1.00E+03`.
pub fn decimal(text: &str) -> Option<f64> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'e' | b'E' | b'+' | b'-'));
    text.parse::<f64>().ok().filter(|number| is_number && *number >= 0.0 && number.is_finite())
}

/// The same, if it has no fraction. It may be negative.
pub fn whole_number(text: &str) -> Option<i64> {
    // Beyond 2^53 a float has no place for a fraction.
    let exact = |number: &f64| number.fract() == 0.0 && number.abs() <= 9_007_199_254_740_992.0;
    text.parse::<i64>().ok().or_else(|| text.parse().ok().filter(exact).map(|number| number as i64))
}

/// Thousandths of a core, or bytes. A quantity of Kubernetes keeps its meaning.
pub fn amount(text: &str, dimension: Dimension, unit: Option<Unit>) -> Option<i64> {
    let is_cpu = dimension == Dimension::Cpu;
    // Kubernetes reads `512m` as half a byte, and Docker as 512 MiB. Real thousandths of bytes, as
    // in a pod's `1288490188800m`, have many digits.
    if !is_cpu && text.strip_suffix('m').and_then(decimal).is_some_and(|number| number < 1e9) {
        return None;
    }
    let takes_unit = unit.is_some() && !text.ends_with(|last: char| last.is_ascii_alphabetic());
    let amount = match parse_quantity(text) {
        Some(quantity) if !takes_unit => {
            if is_cpu {
                quantity.milli_value()
            } else {
                quantity.value()
            }
        }
        Some(_) | None => dimension.scaled(text, unit.unwrap_or(if is_cpu { 1000 } else { 1 }))?.try_into().ok()?,
    };
    (0..=MOST_AMOUNT).contains(&amount).then_some(amount)
}

/// `600`, `10 min`, `5m30s` or `00:10:00`. Plain numbers are seconds, unless there is a `unit`.
pub fn span(text: &str, unit: Option<Unit>) -> Option<Duration> {
    let scaled = Dimension::Span.scaled(text, unit.unwrap_or(SECOND)).map(Duration::from_nanos);
    scaled.or_else(|| clock(text)).or_else(|| parse_duration(text))
}

/// `02:10:00`, with days as in Slurm (`1-02:10:00`) or Python (`1 day, 2:10:00`). `10:00` is
/// refused, since it may mean hours or minutes.
fn clock(text: &str) -> Option<Duration> {
    let (days, time) = text.rsplit_once(['-', ' ']).unwrap_or(("0", text));
    let days = days.trim_end_matches(',').trim_end_matches(" days").trim_end_matches(" day");
    let (hours, rest) = time.split_once(':')?;
    let (minutes, seconds) = rest.split_once(':')?;
    let [days, hours, minutes] = [days, hours, minutes].map(|part| part.parse::<u16>().ok().map(u64::from));
    let nanos = u64::try_from(amounts::decimal(seconds, 9)?).ok().filter(|nanos| *nanos < 60 * SECOND)?;
    let minutes = (days? * 24 + hours?) * 60 + minutes.filter(|minutes| *minutes < 60)?;
    Some(Duration::from_nanos(minutes * 60 * SECOND + nanos))
}

/// The time since 1970 of a date that begins with its year. Without an offset, it is UTC.
pub fn date(text: &str) -> Option<Duration> {
    if !matches!(text.as_bytes().get(4), Some(b'-' | b'/')) {
        return None;
    }
    let (day, rest) = text.split_at_checked(10)?;
    let rest = rest.trim_start_matches(['T', ' ']).trim_end_matches(" UTC");
    let (time, offset) = rest.split_at(rest.find(['+', '-', 'Z', ' ']).unwrap_or(rest.len()));
    let missing = ["00:00:00", ":00", ""].get(time.matches(':').count())?;
    let offset = match offset.trim_start().split_at_checked(3) {
        None if offset.is_empty() || offset == "Z" => "Z".to_owned(),
        None => return None,
        Some((hours, minutes)) => format!("{hours}:{:0>2}", minutes.trim_start_matches(':')),
    };
    let nanos = unix_nanos(&[&day.replace('/', "-"), "T", time, missing, &offset].concat())?;
    Some(Duration::from_nanos(nanos.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_have_many_forms() {
        for text in ["600", "600.0", "6E2", "10m", "10 min", "9m60s", "00:10:00", "0-00:10:00", "0 days 00:10:00"] {
            assert_eq!(span(text, None), Some(Duration::from_secs(600)), "{text}");
        }
        assert_eq!(span("1 day, 1:00:00.5", None), Some(Duration::from_millis(90_000_500)));
        assert_eq!(span("0.30000000000000004", None), Some(Duration::from_millis(300)));
        assert_eq!(span("1.5", Dimension::Span.unit("h")), span("90m", Dimension::Span.unit("h")));
        for text in ["10:00", "-5", "-0:10:00", "0:61:00", "1,5", "soon", "1700000000000", "1e30", "2024-03-01"] {
            assert_eq!(span(text, None), None, "{text}");
        }
    }

    #[test]
    fn dates_begin_with_their_year() {
        let times = [
            "T00:00:00Z",
            " 00:00:00",
            "",
            " 0:00",
            " 00:00:00.000 UTC",
            "T01:00:00+01:00",
            " 01:30:00 +0130",
            " 02:00:00+02",
        ];
        for time in times {
            assert_eq!(date(&format!("2001/09/09{time}")), Some(Duration::from_secs(999_993_600)), "{time}");
        }
        for text in
            ["03/01/2024 10:00", "2024-02-30", "2024-03-01 10:00 PM", "2024-03-01 10:00 CET", "2024-03-0é", "600"]
        {
            assert_eq!(date(text), None, "{text}");
        }
    }

    #[test]
    fn the_unit_of_a_cell_has_precedence_over_that_of_its_column() {
        let memory = |text, unit| amount(text, Dimension::Memory, Dimension::Memory.unit(unit));
        for (text, unit) in [("512Mi", ""), ("512 MiB", "gb"), ("512Mi", "gb"), ("0.5", "GiB"), ("536870912", "")] {
            assert_eq!(memory(text, unit), Some(512 << 20), "{text} in {unit}");
        }
        assert_eq!(memory("4GB", ""), Some(4_000_000_000));
        assert_eq!([memory("4Gc", ""), memory("-4", "gb"), memory("1e9", "gb")], [None; 3]);
        assert_eq!(
            amount("500", Dimension::Cpu, Dimension::Cpu.unit("milli")),
            amount("0.5 cores", Dimension::Cpu, None)
        );
    }
}
