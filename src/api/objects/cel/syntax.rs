//! Parses expressions (cel-spec, "Language Definition").

use clustersim_base::Name;

use super::{Mistake, Val, types};

/// The limits of cel-go: the characters of an expression, and the depth of its tree.
const LENGTH_MAX: usize = 100_000;
const DEPTH_MAX: u16 = 250;

/// The binary operators, from the weakest to the strongest.
const LEVELS: [&[&str]; 3] = [&["<=", ">=", "==", "!=", "<", ">", "in"], &["+", "-"], &["*", "/", "%"]];
const OPERAND: &str =
    "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}";

#[derive(Clone, Debug)]
pub(super) struct Expr {
    pub op: Op,
    pub args: Vec<Expr>,
    /// The offset in the source.
    pub at: usize,
    depth: u16,
}

#[derive(Clone, Debug)]
pub(super) enum Op {
    Literal(Val),
    Ident(Name),
    /// `x.field`, `x.?field` and `has(x.field)`.
    Select(Name),
    MaybeSelect(Name),
    Has(Name),
    List,
    /// Keys and values alternate.
    Map,
    /// `Object.spec{...}` or `JSONPatch{...}`, with the first part of the type's name. The names
    /// and the values of its fields alternate.
    Struct(Name),
    /// The mark `?` of an element or an entry, which is left out if it has no value.
    IfPresent,
    /// `||` or `&&` of any number of terms, with the value that decides it.
    Logic(bool),
    Choice,
    /// A function or an operator. The name of a method begins with a dot.
    Call(Name),
    /// A macro with its variables. The first argument is its receiver.
    Loop(Macro, Vec<Name>),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Macro {
    All,
    Exists,
    ExistsOne,
    Filter,
    Map,
    MapValues,
    MapEntries,
    OptMap,
    OptFlatMap,
}

impl Macro {
    /// The macro with this name and number of arguments, and the number of its variables.
    fn find(name: &str, arguments: usize) -> Option<(Macro, usize)> {
        Some(match (name, arguments) {
            ("all", 2 | 3) => (Macro::All, arguments - 1),
            ("exists", 2 | 3) => (Macro::Exists, arguments - 1),
            ("exists_one", 2 | 3) | ("existsOne", 3) => (Macro::ExistsOne, arguments - 1),
            ("filter", 2) => (Macro::Filter, 1),
            ("map", 2 | 3) => (Macro::Map, 1),
            ("transformList", 3 | 4) => (Macro::Map, 2),
            ("transformMap", 3 | 4) => (Macro::MapValues, 2),
            ("transformMapEntry", 3 | 4) => (Macro::MapEntries, 2),
            ("optMap", 2) => (Macro::OptMap, 1),
            ("optFlatMap", 2) => (Macro::OptFlatMap, 1),
            _ => return None,
        })
    }
}

impl Expr {
    pub fn is_variable(&self, name: &str) -> bool {
        matches!(&self.op, Op::Ident(own) if *own == *name)
    }

    pub fn uses(&self, variable: &str) -> bool {
        self.is_variable(variable) || self.args.iter().any(|argument| argument.uses(variable))
    }
}

type Parsed<T = Expr> = Result<T, Mistake>;

pub(super) fn parse(source: &str) -> Parsed {
    let length = source.chars().count();
    if length > LENGTH_MAX {
        return Err(Mistake(
            0,
            format!("expression code point size exceeds limit: size: {length}, limit {LENGTH_MAX}"),
        ));
    }
    let mut parser = Parser { source, at: 0, depth: 0 };
    parser.skip(0);
    let expr = parser.expression()?;
    if parser.rest().is_empty() { Ok(expr) } else { Err(parser.mismatch("<EOF>")) }
}

struct Parser<'s> {
    source: &'s str,
    /// The offset of the next token.
    at: usize,
    depth: u16,
}

fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

fn node(at: usize, op: Op, args: Vec<Expr>) -> Parsed {
    let depth = args.iter().map(|argument| argument.depth + 1).max().unwrap_or(0);
    if depth > DEPTH_MAX {
        return Err(Mistake(at, "max recursion depth exceeded".to_owned()));
    }
    Ok(Expr { op, args, at, depth })
}

impl<'s> Parser<'s> {
    fn rest(&self) -> &'s str {
        &self.source[self.at..]
    }

    /// Passes a token of this length, and the space and comments after it.
    fn skip(&mut self, length: usize) {
        let mut rest = self.rest()[length..].trim_ascii_start();
        while rest.starts_with("//") {
            rest = rest.split_once('\n').map_or("", |(_, after)| after.trim_ascii_start());
        }
        self.at = self.source.len() - rest.len();
    }

    fn word(&self) -> &'s str {
        self.rest().split(|letter| !is_in_word(letter)).next().unwrap_or_default()
    }

    fn eat(&mut self, token: &str) -> bool {
        let is_next = self.rest().starts_with(token) && (token != "in" || self.word() == token);
        if is_next {
            self.skip(token.len());
        }
        is_next
    }

    fn mismatch(&self, expected: &str) -> Mistake {
        let found = match (self.word(), self.rest().chars().next()) {
            (_, None) => "<EOF>".to_owned(),
            ("", Some(sign)) => sign.to_string(),
            (word, _) => word.to_owned(),
        };
        Mistake(self.at, format!("Syntax error: mismatched input '{found}' expecting {expected}"))
    }

    fn expect(&mut self, token: &str) -> Parsed<()> {
        if self.eat(token) { Ok(()) } else { Err(self.mismatch(&format!("'{token}'"))) }
    }

    fn name(&mut self, expected: &str) -> Parsed<Name> {
        let word = self.word();
        if !word.starts_with(|first: char| !first.is_ascii_digit()) || word == "in" {
            return Err(self.mismatch(expected));
        }
        self.skip(word.len());
        Ok(word.into())
    }

    fn expression(&mut self) -> Parsed {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Mistake(self.at, format!("expression recursion limit exceeded: {DEPTH_MAX}")));
        }
        let mut expr = self.logic(true)?;
        let at = self.at;
        if self.eat("?") {
            let first = self.logic(true)?;
            self.expect(":")?;
            expr = node(at, Op::Choice, vec![expr, first, self.expression()?])?;
        }
        self.depth -= 1;
        Ok(expr)
    }

    fn logic(&mut self, is_or: bool) -> Parsed {
        let (at, mut terms) = (self.at, Vec::new());
        while terms.is_empty() || self.eat(if is_or { "||" } else { "&&" }) {
            terms.push(if is_or { self.logic(false) } else { self.binary(0) }?);
        }
        if terms.len() == 1 { Ok(terms.remove(0)) } else { node(at, Op::Logic(is_or), terms) }
    }

    /// An expression whose operators have at least this level.
    fn binary(&mut self, least: usize) -> Parsed {
        let mut left = self.unary()?;
        loop {
            let at = self.at;
            let mut all = (least..LEVELS.len()).flat_map(|level| LEVELS[level].iter().map(move |it| (level, *it)));
            let Some((level, sign)) = all.find(|(_, sign)| self.eat(sign)) else { return Ok(left) };
            let name = if sign == "in" { "@in".into() } else { format!("_{sign}_").into() };
            left = node(at, Op::Call(name), vec![left, self.binary(level + 1)?])?;
        }
    }

    fn unary(&mut self) -> Parsed {
        let (at, sign) = (self.at, if self.rest().starts_with('!') { "!" } else { "-" });
        let mut is_odd = false;
        while !self.is_at_number() && self.eat(sign) {
            is_odd = !is_odd;
        }
        let mut expr = self.primary()?;
        while self.rest().starts_with(['.', '[']) {
            expr = self.member(expr)?;
        }
        if is_odd { node(at, Op::Call(format!("{sign}_").into()), vec![expr]) } else { Ok(expr) }
    }

    fn member(&mut self, target: Expr) -> Parsed {
        let (at, is_index) = (self.at, self.rest().starts_with('['));
        self.skip(1);
        let is_optional = self.eat("?");
        if is_index {
            let args = vec![target, self.expression()?];
            self.expect("]")?;
            return node(at, Op::Call(if is_optional { "_[?_]" } else { "_[_]" }.into()), args);
        }
        let name = self.name("IDENTIFIER")?;
        let call = self.at;
        if is_optional || !self.eat("(") {
            if let Op::Select(package) = &target.op
                && target.args[0].is_variable("google")
                && let Some(of_type) = types::named(&format!("google.{package}.{name}"))
            {
                return node(at, Op::Ident(of_type.into()), Vec::new());
            }
            return node(at, if is_optional { Op::MaybeSelect(name) } else { Op::Select(name) }, vec![target]);
        }
        let args = self.items(")")?;
        method(call, target, &name, args)
    }

    /// The arguments of a call, or the contents of a list or a map.
    fn items(&mut self, end: &str) -> Parsed<Vec<Expr>> {
        let mut items = Vec::new();
        while !self.eat(end) {
            let (at, is_optional) = (self.at, end != ")" && self.eat("?"));
            if end == "}" {
                items.push(self.expression()?);
                self.expect(":")?;
            }
            let item = self.expression()?;
            items.push(if is_optional { node(at, Op::IfPresent, vec![item])? } else { item });
            if !self.rest().starts_with(end) && !self.eat(",") {
                return Err(self.mismatch(&format!("{{'{end}', ','}}")));
            }
        }
        Ok(items)
    }

    fn primary(&mut self) -> Parsed {
        let at = self.at;
        if let Some(literal) = self.literal()? {
            return node(at, Op::Literal(literal), Vec::new());
        } else if self.eat("(") {
            let inner = self.expression()?;
            return self.expect(")").map(|()| inner);
        } else if self.eat("[") {
            return node(at, Op::List, self.items("]")?);
        } else if self.eat("{") {
            return node(at, Op::Map, self.items("}")?);
        }
        self.eat(".");
        let name = self.name(OPERAND)?;
        if self.eat_rest_of_type() {
            return node(at, Op::Struct(name), self.fields()?);
        }
        let call = self.at;
        if !self.eat("(") {
            return node(at, Op::Ident(name), Vec::new());
        }
        let mut args = self.items(")")?;
        if name != "has" || args.len() != 1 {
            return node(call, Op::Call(name), args);
        }
        match args.remove(0) {
            Expr { op: Op::Select(field), args, .. } => node(call, Op::Has(field), args),
            other => Err(Mistake(other.at, "invalid argument to has() macro".to_owned())),
        }
    }

    /// Passes `.spec.containers{` after the first name of a type, if the brace is there.
    fn eat_rest_of_type(&mut self) -> bool {
        let start = self.at;
        while self.eat(".") && self.name("IDENTIFIER").is_ok() {}
        let is_type = self.eat("{");
        if !is_type {
            self.at = start;
        }
        is_type
    }

    /// The fields of a struct, after its opening brace.
    fn fields(&mut self) -> Parsed<Vec<Expr>> {
        let mut fields = Vec::new();
        while !self.eat("}") {
            let at = self.at;
            let is_optional = self.eat("?");
            let name = super::value::unescaped(&self.name("IDENTIFIER")?);
            fields.push(node(at, Op::Literal(Val::text(&name)), Vec::new())?);
            self.expect(":")?;
            let value = self.expression()?;
            fields.push(if is_optional { node(at, Op::IfPresent, vec![value])? } else { value });
            if !self.rest().starts_with('}') && !self.eat(",") {
                return Err(self.mismatch("{'}', ','}"));
            }
        }
        Ok(fields)
    }

    fn is_at_number(&self) -> bool {
        let unsigned = self.rest().strip_prefix('-').unwrap_or(self.rest());
        unsigned.strip_prefix('.').unwrap_or(unsigned).starts_with(|first: char| first.is_ascii_digit())
    }

    fn literal(&mut self) -> Parsed<Option<Val>> {
        let (word, rest) = (self.word(), self.rest());
        let is_prefix = ["", "r", "b", "br"].iter().any(|prefix| word.eq_ignore_ascii_case(prefix));
        let found = match word {
            "true" | "false" => Some((Val::Bool(word == "true"), word.len())),
            "null" => Some((Val::Null, word.len())),
            _ if self.is_at_number() => number(rest),
            _ if is_prefix && rest[word.len()..].starts_with(['"', '\'']) => quoted(word, &rest[word.len()..]),
            _ => return Ok(None),
        };
        let unreadable = || Mistake(self.at, format!("Syntax error: token recognition error at: '{rest:.40}'"));
        let (value, length) = found.ok_or_else(unreadable)?;
        self.skip(length);
        Ok(Some(value))
    }
}

/// The call `target.name(args)`, which may be a macro, or a function with a qualified name.
fn method(at: usize, target: Expr, name: &str, mut args: Vec<Expr>) -> Parsed {
    if let Op::Ident(library) = &target.op
        && types::is_function(&format!("{library}.{name}"))
    {
        return node(at, Op::Call(format!("{library}.{name}").into()), args);
    }
    let mut op = Op::Call(format!(".{name}").into());
    if let Some((found, count)) = Macro::find(name, args.len()) {
        let variable = |argument: Expr| match argument.op {
            Op::Ident(name) => Ok(name),
            _ => Err(Mistake(argument.at, "argument must be a simple name".to_owned())),
        };
        op = Op::Loop(found, args.drain(..count).map(variable).collect::<Parsed<_>>()?);
    }
    args.insert(0, target);
    node(at, op, args)
}

/// The number at the beginning of a text, and its length.
fn number(text: &str) -> Option<(Val, usize)> {
    let digits = |from: usize, radix| from + text[from..].chars().take_while(|it| it.is_digit(radix)).count();
    let sign = usize::from(text.starts_with('-'));
    let (start, radix) = if text[sign..].starts_with("0x") { (sign + 2, 16) } else { (sign, 10) };
    let whole = digits(start, radix);
    let mut end = whole;
    if radix == 10 && text[end..].starts_with('.') && digits(end + 1, 10) > end + 1 {
        end = digits(end + 1, 10);
    }
    if radix == 10 && text[end..].starts_with(['e', 'E']) {
        end = digits(end + 1 + usize::from(text[end + 1..].starts_with(['+', '-'])), 10);
    }
    if end > whole {
        return Some((Val::Double(text[..end].parse().ok()?), end));
    }
    let value = i128::from_str_radix(&text[start..end], radix).ok()? * if sign == 1 { -1 } else { 1 };
    if text[end..].starts_with(['u', 'U']) {
        return Some((Val::Uint(value.try_into().ok()?), end + 1));
    }
    Some((Val::Int(value.try_into().ok()?), end))
}

/// The string or bytes at the beginning of a text, and their length with the prefix.
fn quoted(prefix: &str, text: &str) -> Option<(Val, usize)> {
    let (is_raw, is_bytes) = (prefix.contains(['r', 'R']), prefix.contains(['b', 'B']));
    let quote = &text[..if text.starts_with("'''") || text.starts_with("\"\"\"") { 3 } else { 1 }];
    let (mut bytes, mut rest) = (Vec::new(), &text[quote.len()..]);
    while !rest.starts_with(quote) {
        let mut letter = rest.chars().next().filter(|it| quote.len() == 3 || !matches!(it, '\n' | '\r'))?;
        let (mut length, mut is_byte) = (letter.len_utf8(), false);
        if letter == '\\' && !is_raw {
            let code =
                |from, to, radix| Some((char::from_u32(u32::from_str_radix(rest.get(from..to)?, radix).ok()?)?, to));
            (letter, length) = match rest[1..].chars().next()? {
                same @ ('\\' | '\'' | '"' | '`' | '?') => (same, 2),
                'x' | 'X' => code(2, 4, 16)?,
                'u' if !is_bytes => code(2, 6, 16)?,
                'U' if !is_bytes => code(2, 10, 16)?,
                '0'..='3' => code(1, 4, 8)?,
                control => (char::from(7 + "abtnvfr".find(control)? as u8), 2),
            };
            is_byte = is_bytes;
        }
        match is_byte {
            true => bytes.push(letter as u8),
            false => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
        rest = &rest[length..];
    }
    let value = if is_bytes { Val::Bytes(bytes.into()) } else { Val::text(&String::from_utf8_lossy(&bytes)) };
    Some((value, prefix.len() + text.len() - rest.len() + quote.len()))
}
