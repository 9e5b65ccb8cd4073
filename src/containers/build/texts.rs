//! Runs the readers and builders on texts in memory, for property tests and fuzzers.

use super::change::{self, Kept};
use super::context::Context;
use super::dockerfile::parse;
use super::files::NoContents;
use super::ignore::Ignore;
use super::image_file::Images;
use super::runner::Sources;
use super::{Builder, Options, Release};

/// Builds a small context before and after a change, with each builder and release. Returns how
/// many of the four accept both files. No input may cause a panic.
pub fn exercise(dockerfile: &str, dockerignore: &str) -> usize {
    let attempt = |builder, release| {
        let file = parse(dockerfile, (builder, release)).ok()?;
        let ignore = Ignore::parse(dockerignore).ok()?.of((builder, release));
        let context = |a: &[u8]| Context::of_texts(&[("a", a), ("b", b"2"), ("d/b", b"3"), ("d/e/f.go", b"")], &ignore);
        let (options, bases) = (Options { builder, release, ..Options::default() }, Images::default());
        let (old, new) = (context(b"old"), context(b"new"));
        let before = Sources { file: &file, options: &options, context: &old, contents: &NoContents, bases: &bases };
        change::compare(&before, &Sources { context: &new, ..before }, Kept::Image).ok()
    };
    let of_builder = |builder| [Release::Current, Release::Docker20].map(|release| attempt(builder, release).is_some());
    [Builder::BuildKit, Builder::Classic].into_iter().flat_map(of_builder).filter(|accepted| *accepted).count()
}
