//! What the commands of Docker Compose in a run ask for. A service that `stop`, `down` or `pause`
//! ends for good is judged by its state before that command, and `--scale` changes its containers.

use clustersim_base::{Name, Time};

use crate::docker::host::Act;
use crate::docker::up::{ComposeVerb, Service, Stack};

/// The state in which the commands leave a service.
#[derive(Clone, Debug)]
pub struct Intent {
    pub containers: Vec<Name>,
    /// The command that ended the service, with its time. `None` if it should still be there.
    pub halted: Option<(Time, String)>,
}

#[derive(Clone, Default)]
struct Asked<'a> {
    replicas: Option<u32>,
    halted: Option<(Time, &'a str)>,
}

/// The intent for each service. `acts` are in order of time.
pub fn intents(services: &[Service], acts: &[(Time, Act)], until: Time) -> Vec<Intent> {
    let stack = Stack::new(services);
    let mut found = vec![Asked::default(); services.len()];
    for (at, act) in acts.iter().filter(|(at, _)| *at <= until) {
        let Act::Compose(command) = act else { continue };
        let selected = command.selection(&stack).into_iter().zip(services).zip(&mut found);
        for ((_, service), Asked { replicas, halted }) in selected.filter(|((is_selected, _), _)| *is_selected) {
            match command.verb {
                ComposeVerb::Up { starts: true, .. } => (*replicas, *halted) = (command.replicas(&service.name), None),
                ComposeVerb::Start | ComposeVerb::Restart | ComposeVerb::Unpause => *halted = None,
                ComposeVerb::Stop | ComposeVerb::Down | ComposeVerb::Pause | ComposeVerb::Remove { stops: true } => {
                    halted.get_or_insert((*at, &command.line));
                }
                ComposeVerb::Up { starts: false, .. }
                | ComposeVerb::Remove { stops: false }
                | ComposeVerb::Kill(_)
                | ComposeVerb::List { .. }
                | ComposeVerb::Exec { .. } => {}
            }
        }
    }
    let intent = |(service, Asked { replicas, halted }): (&Service, Asked)| {
        let scaled = replicas.map(|replicas| service.scaled(replicas));
        Intent {
            containers: scaled.as_ref().unwrap_or(&service.containers).iter().map(|it| it.name.clone()).collect(),
            halted: halted.map(|(at, line)| (at, line.to_owned())),
        }
    };
    services.iter().zip(found).map(intent).collect()
}
