//! Tools about processes, time and the container.

use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::{Duration, SortedSet, Time};
use clustersim_objects::pod::surroundings::UNKNOWN;

use super::arguments::Arguments;
use super::{Call, TOOL, seconds};
use crate::docker::signal::Signal;
use crate::shell::disk::Program;

pub(super) fn sleep(call: &mut Call) -> Option<()> {
    for word in call.words {
        call.disk.inside.rely_on(word);
    }
    match call.words.iter().map(|word| seconds(word)).sum::<Option<f64>>() {
        Some(length) if !call.words.is_empty() => call.effect.after = TOOL.max(Duration::from_secs_f64(length)),
        _ if call.words.iter().any(|word| word.parse() == Ok(f64::INFINITY)) => call.effect.after = Duration::MAX,
        _ => call.fail(1, &format!("invalid number '{}'", call.words.join(" "))),
    }
    Some(())
}

pub(super) fn usleep(call: &mut Call) -> Option<()> {
    call.effect.after = TOOL.max(Duration::from_micros(call.words.first()?.parse::<u32>().ok()?.into()));
    Some(())
}

/// The sandbox knows whether the processes exist.
pub(super) fn kill(call: &mut Call) -> Option<()> {
    let (name, processes) = match call.words {
        [flag, name, rest @ ..] if flag == "-s" => (name.as_str(), rest),
        [flag, rest @ ..] if flag.starts_with('-') => (&flag[1..], rest),
        all => ("TERM", all),
    };
    let signal = if name == "0" { Signal(0) } else { Signal::parse(name)? };
    call.effect.signals = processes
        .iter()
        .map(|process| Some((process.parse().ok().filter(|number| *number > 0)?, signal)))
        .collect::<Option<_>>()?;
    call.effect.code = i32::from(processes.is_empty());
    Some(())
}

pub(super) fn env(call: &mut Call) -> Option<()> {
    for (name, value) in call.variables.exported().iter() {
        call.line(&format!("{name}={value}"));
    }
    if !call.disk.inside.interior.image.is_whole {
        call.explain("the variables that the image or its base sets are left out");
    }
    call.words.is_empty().then_some(())
}

pub(super) fn printenv(call: &mut Call) -> Option<()> {
    for name in call.words {
        if let Some(value) = call.variables.exported().get(name) {
            call.line(value);
        } else {
            call.disk.inside.rely_on(&call.disk.inside.unset(name).unwrap_or_default());
            call.effect.code = 1;
        }
    }
    if call.words.is_empty() { env(call) } else { Some(()) }
}

pub(super) fn hostname(call: &mut Call) -> Option<()> {
    let name = call.disk.file("/etc/hostname")?.text.trim();
    let line = || call.disk.file("/etc/hosts")?.text.lines().find(|line| line.ends_with(&format!("\t{name}")));
    let shown = match call.words.join(" ").as_str() {
        "" => name,
        "-s" => name.split('.').next()?,
        "-i" => line()?.split('\t').next()?,
        _ => return None,
    };
    call.effect.output = format!("{shown}\n");
    Some(())
}

pub(super) fn pwd(call: &mut Call) -> Option<()> {
    call.line(&call.disk.resolve("."));
    Some(())
}

pub(super) fn uname(call: &mut Call) -> Option<()> {
    call.words.iter().all(|word| word == "-s").then(|| call.line("Linux"))
}

/// Also `whoami` and `groups`.
pub(super) fn id(call: &mut Call) -> Option<()> {
    let given = Arguments::read(call.words, "G g u", "").filter(|given| given.operands.is_empty())?;
    let inside = call.disk.inside;
    let group = inside.interior.privileges.group;
    let groups = SortedSet::from_iter(inside.interior.privileges.other_groups.iter().copied().chain([group]));
    let own_first = || [group].into_iter().chain(groups.iter().copied().filter(|other| *other != group));
    if inside.interior.user.is_none() {
        inside.leave_gap("the user of the image is not known, so root is assumed");
    }
    let named = |id: u64| if id == 0 { "0(root)".to_owned() } else { id.to_string() };
    match (call.name, call.disk.user()) {
        ("whoami", 0) => call.line("root"),
        ("whoami", user) => {
            inside.leave_gap("the accounts of the image are not known");
            call.fail(1, &format!("{user}: unknown uid"));
        }
        ("groups", _) => {
            let name = |id: u64| if id == 0 { "root".to_owned() } else { id.to_string() };
            call.line(&Vec::from_iter(own_first().map(name)).join(" "));
        }
        _ if given.has("G") => call.line(&Vec::from_iter(own_first().map(|id| id.to_string())).join(" ")),
        (_, user) if given.has("u") => call.line(&user.to_string()),
        _ if given.has("g") => call.line(&group.to_string()),
        (_, user) => {
            let groups = Vec::from_iter(groups.iter().copied().map(named)).join(",");
            call.line(&format!("uid={} gid={} groups={groups}", named(user), named(group)));
        }
    }
    Some(())
}

pub(super) fn which(call: &mut Call) -> Option<()> {
    for name in call.words {
        match call.disk.program(name, call.variables.named.get("PATH")) {
            Program::Shell | Program::Tool => call.line(&format!("/bin/{}", crate::shell::disk::base_name(name))),
            Program::Lacking(_) => call.effect.code = 1,
            Program::Script { .. } | Program::WithoutInterpreter | Program::Unknown => return None,
        }
    }
    Some(())
}

pub(super) fn date(call: &mut Call) -> Option<()> {
    let format = match Arguments::read(call.words, "u", "")?.operands[..] {
        [] => "+%a %b %e %T UTC %Y",
        [format] => format,
        _ => return None,
    };
    let Some(started) = call.disk.inside.interior.started else {
        call.line(UNKNOWN);
        return Some(());
    };
    let now = started + call.disk.inside.now.get().since(Time::ZERO);
    let text = now.to_rfc3339();
    let unix = now.since(Time::ZERO).as_secs() + EPOCH_UNIX_SECONDS as u64;
    let third = |names: &'static str, number: usize| names.get(3 * number..3 * number + 3);
    let month = third("JanFebMarAprMayJunJulAugSepOctNovDec", text.get(5..7)?.parse::<usize>().ok()? - 1)?;
    let weekday = third("ThuFriSatSunMonTueWed", (unix / 86_400 % 7) as usize)?;
    let mut shown = format.strip_prefix('+')?.replace("%s", &unix.to_string()).replace("%a", weekday);
    shown = shown.replace("%b", month).replace("%e", &format!("{:>2}", text.get(8..10)?.trim_start_matches('0')));
    let parts = [("%F", 0..10), ("%T", 11..19), ("%Y", 0..4), ("%m", 5..7), ("%d", 8..10), ("%H", 11..13)];
    for (letter, range) in parts.into_iter().chain([("%M", 14..16), ("%S", 17..19)]) {
        shown = shown.replace(letter, text.get(range)?);
    }
    (!shown.contains('%')).then(|| call.line(&shown))
}
