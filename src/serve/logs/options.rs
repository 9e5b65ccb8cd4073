//! The query of a request for a log (`PodLogOptions`), and the text that it asks for.

use clustersim_base::Time;
use clustersim_objects::print::Instant;
use clustersim_objects::validation::Violations;
use clustersim_protocol::wire::ApiError;

use super::bad_request;
use super::lines::Line;
use crate::http::Query;

pub struct Options {
    pub follows: bool,
    pub is_previous: bool,
    /// The most lines from the past.
    pub tail: usize,
    pub bytes_left: usize,
    has_timestamps: bool,
    since: Option<Instant>,
}

impl Options {
    pub fn read(pod: &str, query: &Query, now: Time) -> Result<Options, ApiError> {
        let mut causes = Vec::new();
        let mut number = |field: &str, least: i64| -> Result<Option<i64>, ApiError> {
            let Some(text) = query.get(field) else { return Ok(None) };
            let malformed = |_| bad_request(format!("strconv.ParseInt: parsing {text:?}: invalid syntax"));
            let number: i64 = text.parse().map_err(malformed)?;
            if number < least {
                let or = if least == 0 { " or equal to" } else { "" };
                causes.invalid(field, number, &format!("must be greater than{or} 0"));
            }
            Ok(Some(number))
        };
        let (tail, limit, seconds) = (number("tailLines", 0)?, number("limitBytes", 1)?, number("sinceSeconds", 1)?);
        let time = query.get("sinceTime").filter(|text| !text.is_empty()).map(|text| {
            Instant::parse(text).ok_or_else(|| bad_request(format!("sinceTime {text:?} is not a time in RFC 3339")))
        });
        let time = time.transpose()?;
        if time.is_some() && seconds.is_some() {
            causes.forbidden("[]", "at most one of `sinceTime` or `sinceSeconds` may be specified");
        }
        if query.get("stream").is_some() {
            causes.forbidden("stream", "may not be specified");
        }
        if !causes.is_empty() {
            return Err(clustersim_apiserver::rest::invalid("", "PodLogOptions", pod, causes));
        }
        let count = |number: Option<i64>| number.and_then(|it| usize::try_from(it).ok()).unwrap_or(usize::MAX);
        Ok(Options {
            follows: query.flag("follow"),
            is_previous: query.flag("previous"),
            tail: count(tail),
            bytes_left: count(limit),
            has_timestamps: query.flag("timestamps"),
            since: time.or(seconds.map(|seconds| Instant::from(now).plus_seconds(-seconds))),
        })
    }

    /// The text of these lines, as far as the limit allows.
    pub fn format(&mut self, lines: Vec<Line>) -> String {
        let mut text = String::new();
        for (at, line) in lines.into_iter().filter(|(at, _)| self.since.is_none_or(|since| since <= (*at).into())) {
            if self.has_timestamps {
                text += &format!("{} ", at.with_decimals(9));
            }
            text += &format!("{line}\n");
        }
        let length = text.len();
        text.truncate(text.floor_char_boundary(self.bytes_left));
        self.bytes_left = self.bytes_left.saturating_sub(length);
        text
    }
}
