//! `$((...))`.

use clustersim_base::SortedMap;

/// Evaluates an arithmetic expression: `+ - * / %`, comparisons and parentheses on whole numbers.
pub(super) fn sum(text: &str, variables: &SortedMap<String, String>) -> Result<i64, String> {
    if text.contains("--") && text.contains(char::is_alphabetic) {
        return Err("-- in $((...)) is not simulated".to_owned());
    }
    if text.matches(['(', '-']).count() > 100 {
        return Err("$((...)) is too long".to_owned());
    }
    let mut reader = Sum { letters: text.chars().filter(|letter| !letter.is_whitespace()).collect(), at: 0, variables };
    let value = reader.binary(0)?;
    if reader.at < reader.letters.len() { Err(format!("$(({text})) is not simulated")) } else { Ok(value) }
}

struct Sum<'a> {
    letters: Vec<char>,
    at: usize,
    variables: &'a SortedMap<String, String>,
}

/// Binary operators by how strongly they bind. Longer ones come before their beginnings.
const OPERATORS: [&[&str]; 4] = [&["==", "!="], &["<=", ">=", "<", ">"], &["+", "-"], &["*", "/", "%"]];

impl Sum<'_> {
    fn binary(&mut self, level: usize) -> Result<i64, String> {
        let Some(operators) = OPERATORS.get(level) else { return self.operand() };
        let mut left = self.binary(level + 1)?;
        while let Some(operator) = operators.iter().find(|operator| {
            operator.chars().enumerate().all(|(offset, letter)| self.letters.get(self.at + offset) == Some(&letter))
        }) {
            self.at += operator.len();
            let right = self.binary(level + 1)?;
            let value = match *operator {
                "==" => Some(i64::from(left == right)),
                "!=" => Some(i64::from(left != right)),
                "<=" => Some(i64::from(left <= right)),
                ">=" => Some(i64::from(left >= right)),
                "<" => Some(i64::from(left < right)),
                ">" => Some(i64::from(left > right)),
                "+" => left.checked_add(right),
                "-" => left.checked_sub(right),
                "*" => left.checked_mul(right),
                "/" => left.checked_div(right),
                _ => left.checked_rem(right),
            };
            left = value.ok_or("divide by zero")?;
        }
        Ok(left)
    }

    fn operand(&mut self) -> Result<i64, String> {
        match self.letters.get(self.at) {
            Some('(') => {
                self.at += 1;
                let value = self.binary(0)?;
                self.at += 1;
                return Ok(value);
            }
            Some('-') => {
                self.at += 1;
                return Ok(self.operand()?.wrapping_neg());
            }
            _ => {}
        }
        let start = self.at;
        while self.letters.get(self.at).is_some_and(|letter| letter.is_ascii_alphanumeric() || *letter == '_') {
            self.at += 1;
        }
        let text: String = self.letters[start..self.at].iter().collect();
        let value = if text.starts_with(|first: char| first.is_ascii_digit()) {
            Some(text.as_str())
        } else if text.is_empty() {
            None
        } else {
            Some(self.variables.get(&text).map_or("0", |value| if value.is_empty() { "0" } else { value }))
        };
        let radix = |digits: &str| if digits.starts_with('0') { 8 } else { 10 };
        value
            .map(str::trim)
            .and_then(|value| i64::from_str_radix(value, radix(value)).ok())
            .ok_or_else(|| format!("\"{text}\" is no number"))
    }
}
