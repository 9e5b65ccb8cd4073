//! Finds the options of a well-known server in its command line, however they are spelled.

use clustersim_objects::images::Server;

/// The words of a command line, with a word of its own for each short option and each value. For a
/// server that reads its options with getopt, `-vp80` becomes `-v -p 80`.
pub(super) fn separated(words: &[String], server: &Server) -> Vec<String> {
    let Some(flags) = &server.flags else { return words.to_vec() };
    let mut all = Vec::new();
    for word in words {
        let Some(letters) = word.strip_prefix('-').filter(|rest| !rest.is_empty() && !rest.starts_with('-')) else {
            all.push(word.clone());
            continue;
        };
        for (position, letter) in letters.char_indices() {
            all.push(format!("-{letter}"));
            let value = &letters[position + letter.len_utf8()..];
            if !flags.contains(letter) && !value.is_empty() {
                all.push(value.to_owned());
                break;
            }
        }
    }
    all
}

/// What follows `name` in a word that begins with it. A long name in small letters also stands for
/// one with capital letters, and `-` for `_`.
pub(super) fn after<'w>(word: &'w str, name: &str) -> Option<&'w str> {
    if name.len() <= 2 || name.contains(char::is_uppercase) {
        return word.strip_prefix(name);
    }
    let (start, rest) = word.split_at_checked(name.len())?;
    let plain = |text: &str| text.to_lowercase().replace('_', "-");
    (plain(start) == plain(name)).then_some(rest)
}

/// The words of a server's command line and directives, and the names of its environment variables.
#[derive(Default)]
pub(super) struct Terms(Vec<String>);

impl Terms {
    pub fn add(&mut self, text: &str) {
        let pieces = text.split(|letter: char| letter.is_whitespace() || matches!(letter, ';' | '=' | '"' | '\''));
        self.0.extend(pieces.filter(|piece| !piece.is_empty()).map(str::to_owned));
    }

    /// Whether it has these words in a row. `*NAME` stands for each word that ends with `NAME`.
    pub fn has(&self, phrase: &str) -> bool {
        let names = Vec::from_iter(phrase.split_whitespace());
        let is_named = |(word, name): (&String, &&str)| match name.strip_prefix('*') {
            Some(end) => word.ends_with(end),
            None => after(word, name) == Some(""),
        };
        names.is_empty() || self.0.windows(names.len()).any(|words| words.iter().zip(&names).all(is_named))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_count() {
        for (line, phrase, expected) in [
            ("-g error_log /run/rapid.log;", "pid", false),
            ("-g daemon off;pid /run/a;", "pid", true),
            ("daemon  \"off\";", "daemon off", true),
            ("daemon on; gzip off;", "daemon off", false),
            ("--Daemonize YES", "--daemonize yes", true),
            ("--unix-socket-directories=/tmp", "--unix_socket_directories", true),
            ("-DFOREGROUND", "*FOREGROUND", true),
            ("-D foreground", "*FOREGROUND", false),
            ("-d 1", "-D", false),
            ("äää", "pid", false),
        ] {
            let mut terms = Terms::default();
            terms.add(line);
            assert_eq!(terms.has(phrase), expected, "{line}");
        }
    }

    #[test]
    fn a_word_of_short_options_ends_with_the_first_that_has_a_value() {
        let server = Server { flags: Some("dv".to_owned()), ..Server::default() };
        let words = ["-vd", "-uadmin", "-vp80", "--port=1", "-", "-äd"].map(str::to_owned);
        assert_eq!(separated(&words, &server).join(" "), "-v -d -u admin -v -p 80 --port=1 - -ä d");
    }
}
