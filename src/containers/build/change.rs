//! Which steps a change rebuilds, and why.
//!
//! The image is built before and after the change, with the first build as the cache. The output of
//! a `RUN` is unknown, so both are done twice: once as if each `RUN` that runs again had another
//! output, and once as if it had the same. A step that runs only in the first case is rebuilt only
//! if the output changes.

use clustersim_base::{Digest, Order, SortedMap};

use super::Builder;
use super::buildkit::{self, Cache};
use super::classic;
use super::files::{Layer, digest_texts};
use super::outcome::{Built, Failure, Input, Kind, Step};
use super::runner::{Done, Execution, Runner, Sources};
use super::store::Store;

/// A runner that runs nothing.
pub struct NotRun {
    /// Whether a command that runs again has the output of the first time.
    pub same_output: bool,
}

impl Runner for NotRun {
    fn run(&mut self, execution: &Execution) -> Done {
        Done { layer: Layer::unknown(self.unknown(execution.stage, execution.key)), status: 0 }
    }

    fn unknown(&mut self, stage: usize, key: Digest) -> Digest {
        if self.same_output { digest_texts([format!("output of stage {stage}").as_str()]) } else { key }
    }
}

/// What happens to a step in the build after a change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fate {
    Cached,
    Rebuilt(Vec<Reason>),
    /// Rebuilt only if the output of an earlier step, which is given by its index, changes.
    OnlyIf(usize),
}

/// Why a step is rebuilt.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reason {
    /// Files of the context that changed, appeared or disappeared.
    Files(Vec<String>),
    /// The instruction is new or different.
    Instruction,
    /// A build argument or variable has another value.
    Variable(String),
    /// The base image is another one.
    Base(String),
    /// The step before it is rebuilt.
    After(usize),
    /// Files that it copies from another stage changed. The index is that stage's last step.
    Stage(Option<usize>),
    /// The result is not in the cache that `--cache-from` names, because only the layers of the
    /// final image are.
    NotExported,
}

/// Where a later build finds the results of the first one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Kept {
    /// On the same host: everything.
    #[default]
    Everything,
    /// In a registry with `mode=min` or an inline cache: only the layers of the image.
    Image,
}

/// The build after a change.
pub struct Outlook {
    pub built: Built,
    /// The fate of each step.
    pub fates: Vec<Fate>,
}

/// Builds an image without running anything.
pub fn plan(sources: &Sources) -> Result<Built, Failure> {
    build(sources, &mut Memory::default(), false)
}

/// What a builder remembers.
#[derive(Default)]
struct Memory {
    cache: Cache,
    store: Store,
}

fn build(sources: &Sources, memory: &mut Memory, same_output: bool) -> Result<Built, Failure> {
    let mut runner = NotRun { same_output };
    match sources.options.builder {
        Builder::BuildKit => buildkit::build(sources, &mut memory.cache, &mut runner),
        Builder::Classic => classic::build(sources, &mut memory.store, &mut runner),
    }
}

/// Says which steps run again after a change.
pub fn compare(before: &Sources, after: &Sources, kept: Kept) -> Result<Outlook, Failure> {
    let both = |same_output: bool| -> Result<(Built, Built), Failure> {
        let mut memory = Memory::default();
        let first = build(before, &mut memory, same_output)?;
        let mut options = after.options.clone();
        // A registry has the keys of all steps, see `need_inputs`. For the classic builder it only
        // has the image with its history.
        if let (Kept::Image, Builder::Classic, Some(image)) = (kept, options.builder, &first.image) {
            memory.store = memory.store.only_loaded(image.id, CACHED);
            options.cache_from = vec![CACHED.to_owned()];
        }
        let after = Sources { options: &options, ..*after };
        let second = build(&after, &mut memory, same_output)?;
        Ok((first, second))
    };
    let (first, built) = both(false)?;
    let (lucky_first, lucky) = both(true)?;
    let mut fates = Vec::new();
    for (at, step) in built.steps.iter().enumerate() {
        let fate = if step.kind == Kind::Base {
            base_fate(step, &first.steps, &built.steps, &fates)
        } else if is_global_argument(step) {
            Fate::Cached
        } else if let Some(twin) = twin(&built.steps[..at], step) {
            // Equal steps of two stages run once.
            Fate::clone(&fates[twin])
        } else if step.cached {
            Fate::Cached
        } else if lucky.steps.get(at).is_some_and(|step| step.cached) {
            Fate::OnlyIf(origin(at, &built.steps, &fates))
        } else {
            // What is different here is so whatever the outputs are.
            Fate::Rebuilt(reasons(&lucky.steps[at], &lucky_first.steps, &built.steps, &fates))
        };
        fates.push(fate);
    }
    if kept == Kept::Image && after.options.builder == Builder::BuildKit {
        need_inputs(&built, &mut fates);
    }
    Ok(Outlook { built, fates })
}

/// The name of the image with the cache.
const CACHED: &str = "the image of the last build";

/// A stage begins anew if its base image is another one. For the classic builder, the triggers of
/// the base image are a part of this step.
fn base_fate(step: &Step, before: &[Step], steps: &[Step], fates: &[Fate]) -> Fate {
    let own = |step: &Step| -> Vec<Input> {
        step.inputs.iter().filter(|input| !matches!(input, Input::Below(_))).cloned().collect()
    };
    let wanted = own(step);
    if before.iter().any(|old| old.kind == Kind::Base && own(old) == wanted) {
        return Fate::Cached;
    }
    Fate::Rebuilt(reasons(step, before, steps, fates))
}

/// Whether a step is an `ARG` before the first `FROM`. The classic builder counts it, but builds
/// nothing for it.
fn is_global_argument(step: &Step) -> bool {
    step.kind == Kind::Metadata && !step.inputs.iter().any(|input| matches!(input, Input::Below(_)))
}

/// An earlier step with the same result, which a cached step may have taken it from.
fn twin(earlier: &[Step], step: &Step) -> Option<usize> {
    let same = |other: &Step| other.kind != Kind::Base && !other.cached && other.result == step.result;
    earlier.iter().position(same).filter(|_| step.cached)
}

/// The step whose unknown output decides about a step.
fn origin(at: usize, steps: &[Step], fates: &[Fate]) -> usize {
    for input in &steps[at].inputs {
        let (Input::Below(Some(step)) | Input::Stage { step: Some(step), .. }) = input else { continue };
        let Some(step) = not_cached(*step, steps, fates) else { continue };
        match &fates[step] {
            Fate::OnlyIf(origin) => return *origin,
            Fate::Rebuilt(_) => return last_run(step, steps),
            Fate::Cached => {}
        }
    }
    at
}

/// The step below a step.
pub fn below(step: &Step) -> Option<usize> {
    step.inputs.iter().find_map(|input| match input {
        Input::Below(below) => *below,
        _ => None,
    })
}

/// The first step that is not cached, from this one down. A linked layer can be cached although
/// those below it are not.
fn not_cached(step: usize, steps: &[Step], fates: &[Fate]) -> Option<usize> {
    std::iter::successors(Some(step), |at| below(&steps[*at])).find(|at| fates[*at] != Fate::Cached)
}

/// The last `RUN` of a stage, at or before a step: it may have written any file.
fn last_run(step: usize, steps: &[Step]) -> usize {
    let mut chain = std::iter::successors(Some(step), |at| below(&steps[*at]));
    chain.find(|at| steps[*at].kind == Kind::Run).unwrap_or(step)
}

fn reasons(step: &Step, before: &[Step], steps: &[Step], fates: &[Fate]) -> Vec<Reason> {
    let text = |step: &Step| match step.inputs.first() {
        Some(Input::Text(text)) => text.clone(),
        _ => String::new(),
    };
    let same = |old: &&Step| old.stage == step.stage && old.kind == step.kind && text(old) == text(step);
    let Some(old) = before.iter().filter(same).min_by_key(|old| old.number.abs_diff(step.number)) else {
        return vec![Reason::Instruction];
    };
    let changed = changed(old, step);
    let mut found = Vec::from_iter((!changed.is_empty()).then_some(Reason::Files(changed)));
    let mut below = None;
    for input in &step.inputs {
        match input {
            Input::Text(_) | Input::Files(_) | Input::Below(None) => {}
            Input::Below(Some(step)) => below = not_cached(*step, steps, fates),
            Input::Source(name, _) => found.extend((!old.inputs.contains(input)).then(|| Reason::Base(name.clone()))),
            Input::Variable(name, _) => {
                found.extend((!old.inputs.contains(input)).then(|| Reason::Variable(name.clone())));
            }
            Input::Stage { step, content, .. } => {
                let same = |input: &Input| matches!(input, Input::Stage { content: old, .. } if old == content);
                found.extend((!old.inputs.iter().any(same)).then_some(Reason::Stage(*step)));
            }
        }
    }
    found.extend(below.map(Reason::After));
    if found.is_empty() { vec![Reason::Instruction] } else { found }
}

/// The files of the context that a step reads. A `RUN` has one input for each bind mount.
fn files(step: &Step) -> SortedMap<String, Digest> {
    let lists = step.inputs.iter().filter_map(|input| if let Input::Files(files) = input { Some(files) } else { None });
    lists.flat_map(|files| files.iter().cloned()).collect()
}

/// The paths whose files differ.
fn changed(before: &Step, after: &Step) -> Vec<String> {
    let (old, new) = (files(before), files(after));
    let differs = |path: &&String| old.get(*path) != new.get(*path);
    let mut paths: Vec<String> = old.keys().chain(new.keys()).filter(differs).cloned().collect();
    paths.order();
    paths.dedup();
    paths
}

/// With a cache that has only the layers of the image, a step that runs needs the results below it:
/// those that were not exported are built again.
fn need_inputs(built: &Built, fates: &mut [Fate]) {
    let exported = built.image.as_ref().map_or(&[][..], |image| image.results.as_slice());
    for at in (0..built.steps.len()).rev() {
        if !matches!(fates[at], Fate::Rebuilt(_)) {
            continue;
        }
        for input in &built.steps[at].inputs {
            let (Input::Below(Some(step)) | Input::Stage { step: Some(step), .. }) = input else { continue };
            let needed = &built.steps[*step];
            if fates[*step] == Fate::Cached && needed.kind != Kind::Base && !exported.contains(&needed.result) {
                fates[*step] = Fate::Rebuilt(vec![Reason::NotExported]);
            }
        }
    }
}
