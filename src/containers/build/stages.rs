//! Variables before the first `FROM`, and which stages a build needs.

use clustersim_objects::image_reference;

use super::dockerfile::{Dockerfile, Fault, Instruction, Lexer, Quotes, Stage, Variable};
use super::limits::{Budget, check_variables};
use super::{Builder, Options, Release};

/// `FROM scratch`: an empty image.
pub const SCRATCH: &str = "scratch";

/// Where a stage begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Base {
    Scratch,
    Image(String),
    /// An earlier stage, by index.
    Stage(usize),
}

/// The stages of a file with their bases, and what can be used in `FROM`.
pub struct Plan {
    pub bases: Vec<Base>,
    /// The platform of each stage: that of `FROM --platform`, or of the build.
    pub platforms: Vec<String>,
    /// The stage that becomes the image.
    pub target: usize,
    /// Whether the build needs the stage. The classic builder builds all up to the target.
    pub needed: Vec<bool>,
    /// Variables that `ARG NAME` within a stage inherits.
    pub variables: Vec<(String, String)>,
}

/// The maximum number of stages in a file. Real files have fewer than 100.
const MAX_STAGES: usize = 1000;

impl Plan {
    pub fn new(file: &Dockerfile, options: &Options) -> Result<Plan, Fault> {
        if let Some(stage) = file.stages.get(MAX_STAGES) {
            return Err(Fault::new(stage.line, format!("too many stages; the limit is {MAX_STAGES}")));
        }
        let mut variables = platform_variables(&options.platform, options.builder);
        let lexer = Lexer { escape: file.escape, quotes: Quotes::Remove };
        let budget = Budget::default();
        let expand = |text: &str, variables: &[(String, String)]| {
            let counted = |name: &str| {
                // The lexer reports the limit.
                let _ = budget.expand(variables.len());
                look_up(variables)(name)
            };
            lexer.text_within(text, &counted, &budget)
        };
        for step in &file.arguments {
            let Instruction::Arg(pairs) = &step.instruction else { continue };
            for (name, default) in pairs {
                let expanded = default.as_ref().map(|text| expand(text, &variables)).transpose();
                let within = check_variables(variables.len()).and_then(|()| budget.expand(variables.len()));
                let expanded = within.and(expanded);
                let expanded = expanded.map_err(|message| Fault::new(step.line, message))?;
                if let Some(value) = options.argument(name).map(str::to_owned).or(expanded) {
                    set(&mut variables, name, value);
                }
            }
        }
        let (mut bases, mut platforms) = (Vec::new(), Vec::new());
        for (index, stage) in file.stages.iter().enumerate() {
            let expand = |text: &str| expand(text, &variables).map_err(|message| Fault::new(stage.line, message));
            let platform = if stage.platform.is_empty() { options.platform.clone() } else { expand(&stage.platform)? };
            if !stage.platform.is_empty() && platform.is_empty() {
                // The classic builder does not set BUILDPLATFORM.
                let rule = "platform specifier component must match \"^[A-Za-z0-9_-]+$\": invalid argument";
                let message = match (options.builder, options.release) {
                    (Builder::BuildKit, Release::Current) => {
                        format!("empty platform value from expression {}", stage.platform)
                    }
                    _ => format!("failed to parse platform : \"\" is an invalid component of \"\": {rule}"),
                };
                return Err(Fault::new(stage.line, message));
            }
            platforms.push(platform);
            let name = expand(&stage.base)?;
            if name.is_empty() {
                return Err(Fault::new(stage.line, format!("base name ({}) should not be blank", stage.base)));
            }
            let earlier = file.stages[..index].iter().rposition(|earlier| !name.is_empty() && earlier.name == name);
            bases.push(match earlier {
                Some(stage) => Base::Stage(stage),
                None if name == SCRATCH => Base::Scratch,
                None => {
                    let wrong = |message: &str| match options.builder {
                        Builder::Classic => Fault::new(stage.line, message),
                        Builder::BuildKit => {
                            Fault::new(stage.line, format!("failed to parse stage name {name:?}: {message}"))
                        }
                    };
                    image_reference::check(&name).map_err(wrong)?;
                    Base::Image(name)
                }
            });
        }
        let target = target(&file.stages, options)?;
        let needed = match options.builder {
            Builder::Classic => (0..file.stages.len()).map(|stage| stage <= target).collect(),
            Builder::BuildKit => needed(&file.stages, &bases, target)?,
        };
        Ok(Plan { bases, platforms, target, needed, variables })
    }

    /// The value of `ARG NAME=DEFAULT` within a stage: that of `--build-arg`, the default, or that
    /// of the variable before the first `FROM`.
    pub fn argument(&self, options: &Options, name: &str, default: Option<&str>) -> Option<String> {
        let global = || self.variables.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str());
        options.argument(name).or(default).or_else(global).map(str::to_owned)
    }
}

/// Reads a variable from a list.
pub fn look_up(variables: &[(String, String)]) -> impl Fn(&str) -> Variable {
    |name| match variables.iter().rev().find(|(key, _)| key == name) {
        Some((_, value)) => Variable::Set(value.clone()),
        None => Variable::Unset,
    }
}

/// Sets a variable, and moves it to the end.
pub fn set(variables: &mut Vec<(String, String)>, name: &str, value: String) {
    variables.retain(|(key, _)| key != name);
    variables.push((name.to_owned(), value));
}

/// The variables that BuildKit sets before the first `FROM`.
fn platform_variables(platform: &str, builder: Builder) -> Vec<(String, String)> {
    if builder == Builder::Classic {
        return Vec::new();
    }
    let of = |prefix: &str, platform: &str| {
        let mut parts = platform.splitn(3, '/');
        let mut part = || parts.next().unwrap_or_default().to_owned();
        let (os, architecture, variant) = (part(), part(), part());
        [("PLATFORM", platform.to_owned()), ("OS", os), ("ARCH", architecture), ("VARIANT", variant)]
            .map(|(name, value)| (format!("{prefix}{name}"), value))
    };
    of("BUILD", super::DEFAULT_PLATFORM).into_iter().chain(of("TARGET", platform)).collect()
}

/// Finds a stage by its name or number.
pub fn find(stages: &[Stage], name: &str) -> Option<usize> {
    let lower = name.to_ascii_lowercase();
    let by_name = || stages.iter().rposition(|stage| !stage.name.is_empty() && stage.name == lower);
    name.parse().ok().filter(|index| *index < stages.len()).or_else(by_name)
}

fn target(stages: &[Stage], options: &Options) -> Result<usize, Fault> {
    let name = options.target.as_str();
    if name.is_empty() {
        return Ok(stages.len() - 1);
    }
    find(stages, name).ok_or_else(|| {
        let message = match (options.builder, options.release) == (Builder::Classic, Release::Docker20) {
            true => format!("failed to reach build target {name} in Dockerfile"),
            false => format!("target stage {name:?} could not be found"),
        };
        let mut fault = Fault::new(0, message);
        fault.suggestion = clustersim_manifest::nearest(name, stages.iter().map(|stage| stage.name.as_str()));
        fault
    })
}

/// The stages that a stage copies from or mounts, with the lines.
fn sources(stages: &[Stage], stage: &Stage) -> Vec<(usize, u32)> {
    let mut found = Vec::new();
    for step in &stage.steps {
        let names: Vec<&str> = if let Instruction::Copy(copy) = &step.instruction {
            vec![&copy.from]
        } else if let Instruction::Run(run) = &step.instruction {
            run.mounts.iter().map(|mount| mount.from.as_str()).collect()
        } else {
            Vec::new()
        };
        found.extend(names.iter().filter_map(|name| Some((find(stages, name)?, step.line))));
    }
    found
}

/// The stages that the target needs. Fails if they depend on each other in a circle, or on a later
/// stage.
fn needed(stages: &[Stage], bases: &[Base], target: usize) -> Result<Vec<bool>, Fault> {
    #[derive(Clone, Copy, PartialEq)]
    enum Mark {
        New,
        Open,
        Done,
    }

    fn visit(
        at: usize,
        stages: &[Stage],
        next: &dyn Fn(usize) -> Vec<(usize, u32)>,
        marks: &mut [Mark],
    ) -> Result<(), Fault> {
        marks[at] = Mark::Open;
        for (source, line) in next(at) {
            match marks[source] {
                Mark::New => visit(source, stages, next, marks)?,
                Mark::Open => {
                    let name = title(stages, source);
                    return Err(Fault::new(line, format!("circular dependency detected on stage: {name}")));
                }
                Mark::Done => {}
            }
        }
        marks[at] = Mark::Done;
        Ok(())
    }
    let next = |at: usize| {
        let base = match bases[at] {
            Base::Stage(base) => Some((base, stages[at].line)),
            Base::Scratch | Base::Image(_) => None,
        };
        base.into_iter().chain(sources(stages, &stages[at])).collect()
    };
    // A circle is an error even if the target does not need it.
    let mut marks = vec![Mark::New; stages.len()];
    for stage in 0..stages.len() {
        if marks[stage] == Mark::New {
            visit(stage, stages, &next, &mut marks)?;
        }
    }
    let mut marks = vec![Mark::New; stages.len()];
    visit(target, stages, &next, &mut marks)?;
    let needed: Vec<bool> = marks.into_iter().map(|mark| mark == Mark::Done).collect();
    for (at, stage) in stages.iter().enumerate().filter(|(at, _)| needed[*at]) {
        if let Some((source, line)) = sources(stages, stage).into_iter().find(|(source, _)| *source >= at) {
            let (from, to) = (title(stages, source), title(stages, at));
            let rule = "it needs to be defined before current stage";
            return Err(Fault::new(line, format!("cannot copy from stage {from:?}, {rule} {to:?}")));
        }
    }
    Ok(needed)
}

/// The name of a stage, or `stage-N`.
pub fn title(stages: &[Stage], index: usize) -> String {
    let name = &stages[index].name;
    if name.is_empty() { format!("stage-{index}") } else { name.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::dockerfile::parse;

    fn plan(text: &str, options: &Options) -> Result<Plan, String> {
        let file = parse(text, (Builder::BuildKit, Release::Current)).map_err(|fault| fault.message)?;
        Plan::new(&file, options).map_err(|fault| format!("{}: {}", fault.line, fault.message))
    }

    #[test]
    fn only_stages_that_the_target_needs_are_built() {
        let text = "FROM a AS a\nFROM b AS b\nFROM a AS c\nCOPY --from=b /x /x\nFROM scratch\nCOPY --from=2 / /";
        let built = |options: &Options| plan(text, options).expect("the file is valid").needed;
        assert_eq!(built(&Options::default()), [true, true, true, true]);
        assert_eq!(built(&Options { target: "B".to_owned(), ..Options::default() }), [false, true, false, false]);
        assert!(plan(text, &Options { target: "d".to_owned(), ..Options::default() }).is_err());
    }

    #[test]
    fn circles_and_later_stages_are_errors() {
        let of = |text: &str| plan(text, &Options::default()).err().expect("the file is invalid");
        let circle = "FROM x AS a\nCOPY --from=b / /\nFROM x AS b\nCOPY --from=a / /";
        assert_eq!(of(circle), "4: circular dependency detected on stage: a");
        assert_eq!(of("FROM x AS a\nCOPY --from=a / /"), "2: circular dependency detected on stage: a");
        let later = "FROM x AS a\nCOPY --from=b / /\nFROM x AS b\nFROM a";
        assert_eq!(of(later), "2: cannot copy from stage \"b\", it needs to be defined before current stage \"a\"");
    }

    #[test]
    fn variables_of_from_have_defaults_and_values() {
        let text = "ARG V=1\nARG IMAGE=x:$V-$TARGETARCH\nFROM --platform=$BUILDPLATFORM $IMAGE\nFROM ${NO}";
        assert_eq!(plan(text, &Options::default()).err().as_deref(), Some("4: base name (${NO}) should not be blank"));
        let options = Options { arguments: vec![("V".to_owned(), "2".to_owned())], ..Options::default() };
        let bases = plan(text.trim_end_matches("\nFROM ${NO}"), &options).expect("the file is valid").bases;
        assert_eq!(bases, [Base::Image("x:2-amd64".to_owned())]);
    }
}
