//! Builds one Dockerfile repeatedly with one cache. Files are known only by path and size.

use clustersim_base::{Duration, SortedMap};

use super::change::{self, Kept, NotRun};
use super::clock::Clock;
use super::context::{Context, Sum};
use super::dockerfile::{Dockerfile, Fault};
use super::files::{Entry, NoContents, clean, digest_texts};
use super::image_file::Images;
use super::outcome::Built;
use super::report::Report;
use super::runner::Sources;
use super::{Options, buildkit};

/// The files of a context by path: the size, and a text that stands for the content. The path of a
/// folder ends with `/`.
pub type Sketch = SortedMap<String, (u64, String)>;

/// A BuildKit builder that remembers its last build.
#[derive(Default)]
pub struct Series {
    cache: buildkit::Cache,
    last: Option<(Context, Options)>,
}

impl Series {
    /// Builds the image. Also returns why the first step ran that the last build could not supply.
    pub fn build(
        &mut self,
        file: &Dockerfile,
        files: &Sketch,
        options: Options,
    ) -> Result<(Built, Option<String>), Fault> {
        let (context, bases) = (context(files), Images::default());
        let now = Sources { file, options: &options, context: &context, contents: &NoContents, bases: &bases };
        let built = buildkit::build(&now, &mut self.cache, &mut NotRun { same_output: false });
        let built = built.map_err(|failure| failure.fault)?;
        let reason = self.last.as_ref().filter(|_| !options.no_cache).and_then(|(context, options)| {
            let outlook = change::compare(&Sources { context, options, ..now }, &now, Kept::Everything).ok()?;
            let report = Report {
                stages: &file.stages,
                builder: options.builder,
                built: &outlook.built,
                fates: Some(&outlook.fates),
                clock: Clock::new(&outlook.built.steps, &file.stages, options.builder, None, Duration::ZERO),
                is_sure: true,
                unknown_files: Vec::new(),
                context: (0, 0),
                sent: 0,
                notes: Vec::new(),
            };
            report.first_miss()
        });
        self.last = Some((context, options));
        Ok((built, reason))
    }
}

fn context(files: &Sketch) -> Context {
    let mut tree = SortedMap::new();
    for (written, (size, content)) in files {
        let path = clean(written);
        tree.extend(path.match_indices('/').map(|(at, _)| (path[..at].to_owned(), Entry::FOLDER)));
        let file = Entry::file(*size, digest_texts([path.as_str(), content]));
        tree.entry(path).or_insert(if written.ends_with('/') { Entry::FOLDER } else { file });
    }
    tree.remove("");
    // Only the classic builder reads the sums.
    Context::new(tree.into_iter().map(|(path, entry)| (path, (entry, Sum::default()))).collect())
}
