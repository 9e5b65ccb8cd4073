//! Writes to standard output and standard error. Text from input files stays text: its control
//! characters are written out, as in `\u001b`, so that it can't hide, colour or overwrite a line.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use clustersim_base::text::printable_lines;

/// Replaces the standard macro in this crate, so that no message can skip the escaping.
macro_rules! eprint {
    ($($argument:tt)*) => {
        $crate::terminal::print_error(&format!($($argument)*))
    };
}

/// See `eprint`.
macro_rules! eprintln {
    ($($argument:tt)*) => {
        $crate::terminal::print_error(&(format!($($argument)*) + "\n"))
    };
}

/// The codes that summaries use after `ESC`: plain, bold, faint, red, green and yellow.
const OWN_COLOURS: [&str; 6] = ["[0m", "[1m", "[2m", "[31m", "[32m", "[33m"];

/// Keeps line ends and tabs, and with `colours` those of summaries. JSON keeps its meaning, since
/// control characters are written in its notation.
pub fn escaped(text: &str, colours: bool) -> String {
    let text = printable_lines(text);
    let mut parts = text.split('\x1b');
    let mut shown = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_own = colours && OWN_COLOURS.iter().any(|code| part.starts_with(code));
        shown.extend([if is_own { "\x1b" } else { "\\u001b" }, part]);
    }
    shown
}

/// Prints to standard error. The standard macro would panic if its reader has gone.
pub fn print_error(text: &str) {
    _ = std::io::stderr().write_all(escaped(text, false).as_bytes());
}

/// Prints text or JSON to standard output.
pub fn print_out(text: &str) {
    print_coloured(text, false);
}

/// Prints a summary that has colours if `colours` is set.
pub fn print_coloured(text: &str, colours: bool) {
    write(&escaped(text, colours));
}

/// Prints YAML or raw values, whose meaning an escape would change. Only a terminal gets escapes.
pub fn print_data(text: &str) {
    if std::io::stdout().is_terminal() { print_out(text) } else { write(text) }
}

pub fn print_json(value: &serde_json::Value) {
    print_out(&format!("{value:#}\n"));
}

static HAS_PRINTED: AtomicBool = AtomicBool::new(false);

/// Whether standard output has any text.
pub fn has_printed() -> bool {
    HAS_PRINTED.load(Relaxed)
}

/// A reader that went away (`sim list | head`) is no error.
fn write(text: &str) {
    HAS_PRINTED.fetch_or(!text.is_empty(), Relaxed);
    let mut output = std::io::stdout().lock();
    if let Err(error) = output.write_all(text.as_bytes()).and_then(|()| output.flush())
        && error.kind() != std::io::ErrorKind::BrokenPipe
    {
        eprintln!("error: standard output: {error}");
        std::process::exit(3);
    }
}

#[cfg(test)]
mod tests {
    use super::escaped;

    #[test]
    fn only_a_coloured_summary_keeps_colours_and_only_its_own() {
        let text = "\x1b[31mred\x1b[0m \x1b[8mhidden\r\u{9b}\u{202e}\n\tnext";
        let rest = " \\u001b[8mhidden\\r\\u009b\\u202e\n\tnext";
        assert_eq!(escaped(text, true), format!("\x1b[31mred\x1b[0m{rest}"));
        assert_eq!(escaped(text, false), format!("\\u001b[31mred\\u001b[0m{rest}"));
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!({ "a\u{7f}": "\x1b[8m\u{85}\u{202e}\\\u{9b}" });
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped(&format!("{value:#}"), false)).unwrap(), value);
    }
}
