//! Reads `[[ ... ]]` (the manual of bash, "Conditional Constructs").

use std::cmp::Ordering;

use super::{Part, Reader, Word, is_operator};

#[derive(Clone, Debug, PartialEq)]
pub enum Condition {
    Test(Test),
    Not(Box<Condition>),
    And(Box<Condition>, Box<Condition>),
    Or(Box<Condition>, Box<Condition>),
}

/// One operator with its operands. They are neither split nor matched against file names.
#[derive(Clone, Debug, PartialEq)]
pub struct Test {
    pub subject: Word,
    pub relation: Relation,
    /// Empty for a unary operator.
    pub other: Word,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Relation {
    IsEmpty,
    /// An option of `test`, such as `-f`.
    File(&'static str),
    Pattern,
    Expression,
    Texts(Ordering),
    Numbers(Ordering),
}

const FILE_OPTIONS: [&str; 7] = ["-d", "-e", "-f", "-r", "-s", "-w", "-x"];
/// Each binary operator with its relation, and whether it negates that.
const OPERATORS: [(&str, Relation, bool); 12] = [
    ("==", Relation::Pattern, false),
    ("=", Relation::Pattern, false),
    ("!=", Relation::Pattern, true),
    ("=~", Relation::Expression, false),
    ("<", Relation::Texts(Ordering::Less), false),
    (">", Relation::Texts(Ordering::Greater), false),
    ("-eq", Relation::Numbers(Ordering::Equal), false),
    ("-ne", Relation::Numbers(Ordering::Equal), true),
    ("-lt", Relation::Numbers(Ordering::Less), false),
    ("-ge", Relation::Numbers(Ordering::Less), true),
    ("-gt", Relation::Numbers(Ordering::Greater), false),
    ("-le", Relation::Numbers(Ordering::Greater), true),
];
const OTHER_FORM: &str = "this form of [[ ... ]] is not simulated";

impl Condition {
    fn unary(relation: Relation, subject: Word) -> Condition {
        Condition::Test(Test { subject, relation, other: Word::new() })
    }

    fn negated(self) -> Condition {
        Condition::Not(Box::new(self))
    }

    pub fn words(&self) -> Vec<&Word> {
        match self {
            Condition::Test(test) => vec![&test.subject, &test.other],
            Condition::Not(inner) => inner.words(),
            Condition::And(left, right) | Condition::Or(left, right) => [left.words(), right.words()].concat(),
        }
    }
}

impl Reader {
    /// Reads from behind `[[` to behind `]]`.
    pub(super) fn after_brackets(&mut self) -> Result<Condition, String> {
        let condition = self.alternatives()?;
        self.expect("]]").map_err(|_| OTHER_FORM)?;
        Ok(condition)
    }

    fn alternatives(&mut self) -> Result<Condition, String> {
        let left = self.conjunction()?;
        if !self.take("||") {
            return Ok(left);
        }
        Ok(Condition::Or(Box::new(left), Box::new(self.nested(Reader::alternatives)?)))
    }

    fn conjunction(&mut self) -> Result<Condition, String> {
        let left = self.term()?;
        self.blanks(true);
        if !self.take("&&") {
            return Ok(left);
        }
        Ok(Condition::And(Box::new(left), Box::new(self.nested(Reader::conjunction)?)))
    }

    fn term(&mut self) -> Result<Condition, String> {
        if self.expect("!").is_ok() {
            return Ok(self.nested(Reader::term)?.negated());
        } else if self.take("(") {
            let inner = self.nested(Reader::alternatives)?;
            return if self.take(")") { Ok(inner) } else { Err(OTHER_FORM.to_owned()) };
        } else if self.expect("-z").is_ok() {
            return Ok(Condition::unary(Relation::IsEmpty, self.operand()?));
        } else if self.expect("-n").is_ok() {
            return Ok(Condition::unary(Relation::IsEmpty, self.operand()?).negated());
        }
        for option in FILE_OPTIONS {
            if self.expect(option).is_ok() {
                return Ok(Condition::unary(Relation::File(option), self.operand()?));
            }
        }
        self.comparison()
    }

    /// A word without an operator holds unless it is empty.
    fn comparison(&mut self) -> Result<Condition, String> {
        let subject = self.operand()?;
        for (sign, relation, is_negated) in OPERATORS {
            if self.expect(sign).is_ok() || sign.starts_with(is_operator) && self.take(sign) {
                let other = if relation == Relation::Expression { self.expression()? } else { self.operand()? };
                let test = Condition::Test(Test { subject, relation, other });
                return Ok(if is_negated { test.negated() } else { test });
            }
        }
        Ok(Condition::unary(Relation::IsEmpty, subject).negated())
    }

    fn operand(&mut self) -> Result<Word, String> {
        self.blanks(false);
        if self.keyword() == "]]" { Err(OTHER_FORM.to_owned()) } else { self.required_word() }
    }

    /// Reads a regular expression. Each character without quotes keeps its special meaning.
    fn expression(&mut self) -> Result<Word, String> {
        let is_plain = |letter| !matches!(letter, '\'' | '"' | '\\' | '$' | '`');
        let mut word = Word::new();
        let mut depth = 0;
        self.blanks(false);
        while let Some(letter) = self.peek() {
            if depth == 0 && (letter.is_ascii_whitespace() || ");&<>".contains(letter)) {
                break;
            }
            let next = self.letters.get(self.at + 1);
            let is_anchor = letter == '$' && next.is_none_or(|it| it.is_ascii_whitespace() || ")|".contains(*it));
            if is_plain(letter) || is_anchor {
                depth += i32::from(letter == '(') - i32::from(letter == ')');
                word.push(Part::Wildcard(letter));
                self.at += 1;
            } else {
                self.piece(letter, &mut word)?;
            }
        }
        Ok(word)
    }
}

#[cfg(test)]
mod tests {
    use crate::shell::syntax::{is_unfinished, parse};

    #[test]
    fn other_forms_are_refused() {
        for script in ["[[ a ]]", "[[ ! ( a<b || -f c ) &&\n a =~ ^(a| b)$ ]] >f"] {
            assert!(parse(script).is_ok(), "{script}");
        }
        for script in
            ["[[ ]]", "[[ -z ]]", "[[ -v a ]]", "[[ a -a b ]]", "[[ a == @(a|b) ]]", "[[ a =~ ]]", "[[ ( a ]]"]
        {
            assert!(parse(script).is_err(), "{script}");
        }
        assert!(parse(&format!("[[ {}a ]]", "! a && ".repeat(10_000))).is_err());
        assert!(is_unfinished("[[ a &&\n"));
    }
}
