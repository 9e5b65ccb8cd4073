//! `fmt.Sprintf` with the verbs `v`, `s`, `q`, `t`, `d`, `x` and `f`, a width and a precision.

use super::data::Data;
use super::functions::LONGEST;

pub fn printf(format: &str, values: &[&Data]) -> Result<String, String> {
    let (mut out, mut rest, mut values) = (String::new(), format, values.iter());
    while let Some((text, after)) = rest.split_once('%') {
        out.push_str(text);
        let (options, after) = after.split_at(after.find(|c| !"-.0123456789".contains(c)).unwrap_or(after.len()));
        let Some(verb) = after.chars().next() else { return Ok(out + "%!(NOVERB)") };
        rest = &after[verb.len_utf8()..];
        if verb == '%' {
            out.push('%');
        } else if let Some(value) = values.next() {
            let text = formatted(value, options, verb).filter(|_| out.len() <= LONGEST);
            out += &text.ok_or_else(|| format!("%{options}{verb} of this {} is not simulated", value.kind()))?;
        } else {
            out += &format!("%!{verb}(MISSING)");
        }
    }
    let extra: Vec<String> = values.map(|value| with_type(value)).collect();
    Ok(if extra.is_empty() { out + rest } else { format!("{out}{rest}%!(EXTRA {})", extra.join(", ")) })
}

/// `None` if the verb is not simulated for this value, or if the text would be too long.
fn formatted(value: &Data, options: &str, verb: char) -> Option<String> {
    let number = |digits: &str| if digits.is_empty() { Some(0) } else { digits.parse::<u16>().ok().map(usize::from) };
    let (width, precision) = match options.split_once('.') {
        Some((width, precision)) => (width, Some(number(precision)?)),
        None => (options, None),
    };
    let text = match (verb, value, precision) {
        (_, Data::List(list), _) if verb != 'v' || !options.is_empty() => {
            let items = list.iter().map(|item| formatted(item, options, verb));
            return Some(format!("[{}]", items.collect::<Option<Vec<_>>>()?.join(" ")));
        }
        ('s' | 'v', Data::Text(text), Some(most)) => text.chars().take(most).collect(),
        ('f', Data::Float(number), _) => format!("{number:.*}", precision.unwrap_or(6)),
        ('v', _, None) | ('d', Data::Int(_), None) | ('t', Data::Bool(_), _) => value.argument(),
        ('s' | 'q' | 't' | 'd' | 'f', Data::Nil | Data::Missing, _)
        | ('s' | 't' | 'f', Data::Int(_), _)
        | ('s' | 'q' | 't' | 'd', Data::Float(_), _)
        | ('s' | 'q' | 'd' | 'f', Data::Bool(_), _)
        | ('t' | 'd' | 'f', Data::Text(_), _) => format!("%!{verb}({})", with_type(value)),
        ('s', _, None) => value.to_string(),
        ('d', Data::Span(span), None) => span.nanos().to_string(),
        ('x', Data::Int(number @ 0..), None) => format!("{number:x}"),
        ('q', Data::Text(_), None) => value.json(),
        ('q', Data::NoList, _) => value.to_string(),
        _ => return None,
    };
    let digits = width.trim_start_matches('-');
    let gap = number(digits)?.saturating_sub(text.chars().count());
    Some(match (width.starts_with('-'), digits.starts_with('0')) {
        (true, _) => text + &" ".repeat(gap),
        (false, true) if let Some(magnitude) = text.strip_prefix('-') => format!("-{}{magnitude}", "0".repeat(gap)),
        (false, true) => "0".repeat(gap) + &text,
        (false, false) => " ".repeat(gap) + &text,
    })
}

/// `int=7`
fn with_type(value: &Data) -> String {
    if matches!(value, Data::Nil | Data::Missing) { value.argument() } else { format!("{}={value}", value.kind()) }
}
