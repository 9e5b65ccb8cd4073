//! Which steps a change rebuilds, and why.
//!
//! The image is built before and after the change, with the first build as the cache. The output of
//! a `RUN` is unknown, so both are done twice: once as if each `RUN` that runs again had another
//! output, and once as if it had the same. A step that runs only in the first case is rebuilt only
//! if the output changes.

use clustersim_base::{Digest, SortedMap, SortedSet};

use super::Builder;
use super::buildkit::{self, Cache};
use super::classic;
use super::dockerfile::Fault;
use super::files::{Layer, digest_texts, folders_above};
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
    /// The classic builder finds the image that this earlier step of the same build made.
    Reused(usize),
    /// Rebuilt only if the output of one of these earlier steps changes.
    OnlyIf(Vec<usize>),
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
    /// The image or address with this name has another content.
    Base(String),
    /// The stage had the base image with this name.
    OtherBase(String),
    /// An earlier instruction is gone, or one that is no step has changed, such as `USER`.
    Earlier,
    /// The options forbid the cache.
    NoCache,
    /// The step before it is rebuilt.
    After(usize),
    /// Files that it copies from another stage changed. The index is that stage's last step.
    Stage(usize),
    /// This path of another image or of a named context changed.
    Outside(String),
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
    /// The error of the first build. Only the steps before it are in the cache.
    pub earlier_fault: Option<Fault>,
    /// Whether the two images differ.
    pub is_other_image: bool,
}

impl Outlook {
    /// A build without a change.
    pub fn of(built: Built) -> Outlook {
        Outlook { built, fates: Vec::new(), earlier_fault: None, is_other_image: false }
    }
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
    let both = |same_output: bool| -> Result<(Built, Option<Fault>, Built), Failure> {
        let mut memory = Memory::default();
        let (first, fault) = match build(before, &mut memory, same_output) {
            Ok(first) => (first, None),
            Err(Failure { fault, steps, .. }) => (Built { steps, image: None, warnings: Vec::new() }, Some(fault)),
        };
        let mut options = after.options.clone();
        // A registry has the keys of all steps, see `need_inputs`. For the classic builder it only
        // has the image with its history.
        if let (Kept::Image, Builder::Classic, Some(image)) = (kept, options.builder, &first.image) {
            memory.store = memory.store.only_loaded(image.id, CACHED);
            options.cache_from = vec![CACHED.to_owned()];
        }
        let after = Sources { options: &options, ..*after };
        let second = build(&after, &mut memory, same_output)?;
        Ok((first, fault, second))
    };
    let (first, earlier_fault, built) = both(false)?;
    let (lucky_first, _, lucky) = both(true)?;
    let is_reordered = before.file.stages.len() != after.file.stages.len();
    let (old, lucky_old) = (Former::new(&first.steps, is_reordered), Former::new(&lucky_first.steps, is_reordered));
    let mut judge = Judge { steps: &built.steps, fates: Vec::new(), marks: Vec::new() };
    for ((at, step), twin) in built.steps.iter().enumerate().zip(twins(&built.steps)) {
        let fate = if step.kind == Kind::Base {
            judge.base_fate(step, &old)
        } else if is_global_argument(step) {
            Fate::Cached
        } else if let Some(twin) = twin {
            match after.options.builder {
                // Equal steps of two stages are one step.
                Builder::BuildKit => judge.fates[twin].clone(),
                Builder::Classic => Fate::Reused(twin),
            }
        } else if step.cached {
            Fate::Cached
        } else if !after.options.uses_cache(&after.file.stages[step.stage].name) {
            Fate::Rebuilt(vec![Reason::NoCache])
        } else if lucky.steps.get(at).is_some_and(|step| step.cached) {
            Fate::OnlyIf(judge.origins(at, &old))
        } else {
            // A difference in this build exists whatever the outputs are.
            Fate::Rebuilt(judge.reasons(lucky.steps.get(at).unwrap_or(step), &lucky_old))
        };
        judge.add(fate);
    }
    let mut fates = judge.fates;
    if kept == Kept::Image && after.options.builder == Builder::BuildKit {
        need_inputs(&built, &mut fates);
    }
    let described = |built: &Built| built.image.as_ref().map(|image| (image.config.clone(), image.history.clone()));
    let is_other_image = described(&first) != described(&built);
    Ok(Outlook { built, fates, earlier_fault, is_other_image })
}

/// The name of the image with the cache.
const CACHED: &str = "the image of the last build";

/// Whether a step is an `ARG` before the first `FROM`. The classic builder counts it, but builds
/// nothing for it.
fn is_global_argument(step: &Step) -> bool {
    step.kind == Kind::Metadata && !step.inputs.iter().any(|input| matches!(input, Input::Below(_)))
}

/// For each step, the earlier step of the same build whose result it uses.
pub fn twins(steps: &[Step]) -> Vec<Option<usize>> {
    let mut made: SortedMap<Digest, usize> = SortedMap::new();
    let twin = |(at, step): (usize, &Step)| {
        if step.kind != Kind::Base && !step.cached {
            made.entry(step.result).or_insert(at);
        }
        made.get(&step.result).copied().filter(|_| step.cached && step.kind != Kind::Base)
    };
    steps.iter().enumerate().map(twin).collect()
}

/// The step below a step.
pub fn below(step: &Step) -> Option<usize> {
    step.inputs.iter().find_map(|input| if let Input::Below(below) = input { *below } else { None })
}

/// The steps of the first build, by their instructions. Base images have an empty one.
struct Former<'a> {
    steps: SortedMap<&'a str, Vec<&'a Step>>,
    /// Whether stages were added or removed, so that their indexes mean little.
    is_reordered: bool,
}

fn instruction(step: &Step) -> &str {
    if let Some(Input::Text(text)) = step.inputs.first() { text } else { "" }
}

impl<'a> Former<'a> {
    fn new(all: &'a [Step], is_reordered: bool) -> Self {
        let mut steps: SortedMap<&str, Vec<&Step>> = SortedMap::new();
        all.iter().for_each(|step| steps.entry(instruction(step)).or_default().push(step));
        Former { steps, is_reordered }
    }

    fn like(&self, step: &Step) -> impl Iterator<Item = &'a Step> {
        let kind = step.kind;
        self.steps.get(instruction(step)).into_iter().flatten().copied().filter(move |old| old.kind == kind)
    }

    /// The step that this one was.
    fn of(&self, step: &Step) -> Option<&'a Step> {
        let alike = self.like(step).filter(|old| self.is_reordered || old.stage == step.stage);
        alike.min_by_key(|old| (old.stage.abs_diff(step.stage), old.number.abs_diff(step.number)))
    }
}

/// What the steps up to a step mean for those on top of it.
#[derive(Clone, Default)]
struct Mark {
    /// The last step that certainly has a new result.
    rebuilt: Option<usize>,
    /// The steps whose unknown output may have changed the files.
    origins: SortedSet<usize>,
}

/// Decides about one step after another.
struct Judge<'a> {
    steps: &'a [Step],
    fates: Vec<Fate>,
    marks: Vec<Mark>,
}

impl Judge<'_> {
    fn add(&mut self, fate: Fate) {
        let at = self.fates.len();
        let step = &self.steps[at];
        let mut mark = below(step).map(|below| self.marks[below].clone()).unwrap_or_default();
        match &fate {
            // A linked layer can be cached although those below it are not.
            Fate::Cached => {}
            Fate::Reused(twin) => mark = self.marks[*twin].clone(),
            Fate::OnlyIf(origins) => mark.origins.extend(origins.iter().copied()),
            // A command may write any file.
            Fate::Rebuilt(_) if step.kind == Kind::Run => mark = Mark { rebuilt: Some(at), origins: [at].into() },
            Fate::Rebuilt(_) => {
                mark.rebuilt = Some(at);
                mark.origins.extend(self.of_stages(step, None));
            }
        }
        self.fates.push(fate);
        self.marks.push(mark);
    }

    /// The origins of the stages that a step reads, unless it gets the same files as `old` did.
    fn of_stages(&self, step: &Step, old: Option<&Step>) -> Vec<usize> {
        let same = old.map(stage_contents).unwrap_or_default();
        let mut stages = SortedSet::new();
        for input in &step.inputs {
            let Input::Stage { step: Some(last), content, .. } = input else { continue };
            stages.extend((!same.contains(content)).then_some(*last));
        }
        let of_stage = |last: usize| {
            let Mark { rebuilt, origins } = &self.marks[last];
            origins.iter().copied().chain(rebuilt.filter(|_| origins.is_empty() && old.is_some()))
        };
        stages.into_iter().flat_map(of_stage).collect()
    }

    /// The steps whose unknown output decides about a step.
    fn origins(&self, at: usize, former: &Former) -> Vec<usize> {
        let step = &self.steps[at];
        let mut origins: SortedSet<usize> = self.of_stages(step, former.of(step)).into_iter().collect();
        if let Some(below) = below(step).filter(|_| !step.linked) {
            origins.extend(self.marks[below].origins.iter().copied());
        }
        if origins.is_empty() { vec![at] } else { origins.into_iter().collect() }
    }

    /// A stage begins anew if its base image is another one. For the classic builder, the triggers
    /// of the base image are a part of this step.
    fn base_fate(&self, step: &Step, former: &Former) -> Fate {
        fn own(step: &Step) -> impl Iterator<Item = &Input> {
            step.inputs.iter().filter(|input| !matches!(input, Input::Below(_)))
        }
        let is_stage = own(step).all(|input| matches!(input, Input::Text(text) if text.is_empty()));
        if is_stage || former.like(step).any(|old| own(old).eq(own(step))) {
            return Fate::Cached;
        }
        match (former.of(step).and_then(|old| old.inputs.first()), step.inputs.first()) {
            (Some(Input::Source(old, _)), Some(Input::Source(new, _))) if old != new => {
                Fate::Rebuilt(vec![Reason::OtherBase(old.clone())])
            }
            _ => Fate::Rebuilt(self.reasons(step, former)),
        }
    }

    fn reasons(&self, step: &Step, former: &Former) -> Vec<Reason> {
        let Some(old) = former.of(step) else { return vec![Reason::Instruction] };
        let changed = changed(old, step);
        let mut found = Vec::from_iter((!changed.is_empty()).then_some(Reason::Files(changed)));
        let (same, mut stages) = (stage_contents(old), SortedSet::new());
        for input in &step.inputs {
            match input {
                Input::Source(name, _) if !old.inputs.contains(input) => found.push(Reason::Base(name.clone())),
                Input::Stage { step, path, content } if !same.contains(content) && stages.insert(*step) => {
                    found.push(step.map_or_else(|| Reason::Outside(path.clone()), Reason::Stage));
                }
                Input::Text(_) | Input::Files(_) | Input::Below(_) | Input::Variable(..) => {}
                Input::Source(..) | Input::Stage { .. } => {}
            }
        }
        found.extend(differing(&variables(old), &variables(step)).into_iter().map(Reason::Variable));
        found.extend(
            below(step).filter(|_| !step.linked).and_then(|below| self.marks[below].rebuilt).map(Reason::After),
        );
        if found.is_empty() {
            found.push(if old.text == step.text { Reason::Earlier } else { Reason::Instruction });
        }
        found
    }
}

fn stage_contents(step: &Step) -> SortedSet<Digest> {
    let content = |input: &Input| if let Input::Stage { content, .. } = input { Some(*content) } else { None };
    step.inputs.iter().filter_map(content).collect()
}

fn variables(step: &Step) -> SortedMap<String, &String> {
    let pairs = step.inputs.iter();
    pairs
        .filter_map(|it| if let Input::Variable(name, value) = it { Some((name.clone(), value)) } else { None })
        .collect()
}

/// The files of the context that a step reads. A `RUN` has one input for each bind mount.
pub fn files(step: &Step) -> SortedMap<String, Digest> {
    let lists = step.inputs.iter().filter_map(|input| if let Input::Files(files) = input { Some(files) } else { None });
    lists.flat_map(|files| files.iter().cloned()).collect()
}

/// The keys that have another value, or that only one map has.
fn differing<T: PartialEq>(old: &SortedMap<String, T>, new: &SortedMap<String, T>) -> SortedSet<String> {
    old.keys().chain(new.keys()).filter(|key| old.get(*key) != new.get(*key)).cloned().collect()
}

/// The paths whose files differ. A folder `.git` stands for all files in it.
fn changed(before: &Step, after: &Step) -> Vec<String> {
    let paths = differing(&files(before), &files(after));
    let folders: SortedSet<&str> = paths.iter().flat_map(|path| folders_above(path)).collect();
    let shown = paths
        .iter()
        .filter(|path| !folders.contains(path.as_str()))
        .map(|path| folders_above(path).find(|folder| folder.rsplit('/').next() == Some(".git")).unwrap_or(path));
    shown.collect::<SortedSet<&str>>().into_iter().map(str::to_owned).collect()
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
