//! The one trial of remedies, for `sim run --advise`, what-ifs, the check-up and `sim plan`.
//!
//! A remedy passes if it helps and creates no new harm: in the user's own run, with at least one
//! other seed, and in a longer run. A [`Bench`] only says how its kind of input is simulated.

use std::sync::OnceLock;

use clustersim_analysis::harms::{Class, Damage, Urgency};
use clustersim_base::Map;

/// How an input is simulated, with a remedy and without it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Setup {
    pub seed: u64,
    /// The runs go on after the usual end, to show whether a remedy has only put the harm off.
    pub is_longer: bool,
}

/// A harm to one object, as far as a trial compares it.
#[derive(Clone, Debug)]
pub struct Suffering {
    pub subject: String,
    /// The kind of disruption, if a run stands for several.
    pub occasion: usize,
    /// Tells the kinds of harm within a class apart.
    pub kind: String,
    pub class: Class,
    pub damage: Damage,
    pub urgency: Urgency,
    /// It is too small to count as a new harm.
    pub is_slight: bool,
}

/// What a remedy does against the harm that it is meant for.
#[derive(Clone)]
pub struct Benefit<T> {
    pub helps: bool,
    /// The share of the harm that is gone, less what got worse: at most 1.
    pub share: f64,
    pub detail: T,
}

/// The result of a remedy in one setup.
#[derive(Clone)]
pub struct Outcome<T> {
    pub setup: Setup,
    pub benefit: Benefit<T>,
    pub new_harms: Vec<Suffering>,
}

impl<T> Outcome<T> {
    pub fn passes(&self) -> bool {
        self.benefit.helps && self.new_harms.is_empty()
    }
}

/// The run of the same setup without the remedy. It is simulated when it is first asked for.
pub type Control<'c, B> = dyn Fn() -> Result<&'c <B as Bench>::Run, <B as Bench>::Failure> + 'c;

/// An input on which remedies are tried.
pub trait Bench {
    type Remedy;
    type Run;
    type Detail;
    /// Why a run has no result.
    type Failure: Clone;

    fn without_remedy(&self, setup: Setup) -> Result<Self::Run, Self::Failure>;

    fn with_remedy(
        &self,
        remedy: &Self::Remedy,
        setup: Setup,
        control: &Control<Self>,
    ) -> Result<Self::Run, Self::Failure>;

    fn harms(&self, run: &Self::Run) -> Vec<Suffering>;

    fn benefit(
        &self,
        remedy: &Self::Remedy,
        run: Self::Run,
        setup: Setup,
        control: &Control<Self>,
    ) -> Result<Benefit<Self::Detail>, Self::Failure>;

    /// False if its runs end only when nothing can happen any more.
    fn needs_longer_run(&self) -> bool;
}

type LazyRun<B> = OnceLock<Result<<B as Bench>::Run, <B as Bench>::Failure>>;

pub struct Trial<B: Bench> {
    pub bench: B,
    /// The first setup is the user's own.
    setups: Vec<(Setup, LazyRun<B>)>,
    /// The harms of the user's own run.
    known: Vec<Suffering>,
}

impl<B: Bench> Trial<B> {
    /// `own` is the run of the first seed without a remedy. A single seed gets a second one.
    pub fn new(bench: B, own: B::Run, seeds: &[u64]) -> Trial<B> {
        let usual = |seed: &u64| Setup { seed: *seed, is_longer: false };
        let mut setups = Vec::from_iter(seeds.iter().map(usual));
        let is_longer = bench.needs_longer_run();
        if let [only] = seeds {
            setups.push(Setup { seed: only.wrapping_add(1), is_longer });
        } else if is_longer {
            setups.push(Setup { seed: seeds[0], is_longer });
        }
        let known = bench.harms(&own);
        let mut setups = Vec::from_iter(setups.into_iter().map(|setup| (setup, OnceLock::new())));
        setups[0].1 = OnceLock::from(Ok(own));
        Trial { bench, setups, known }
    }

    /// Adds a setup before the last one.
    pub fn add_seed(&mut self, seed: u64) {
        self.setups.insert(self.setups.len() - 1, (Setup { seed, is_longer: false }, OnceLock::new()));
    }

    /// Removes the setups that have no result even without a remedy.
    pub fn drop_failed_setups(&mut self) {
        self.setups.retain(|(_, control)| control.get().is_none_or(Result::is_ok));
    }

    pub fn setups(&self) -> Vec<Setup> {
        self.setups.iter().map(|(setup, _)| *setup).collect()
    }

    /// The run without a remedy in the setup with this number.
    pub fn control(&self, number: usize) -> Result<&B::Run, B::Failure> {
        let (setup, run) = &self.setups[number];
        run.get_or_init(|| self.bench.without_remedy(*setup)).as_ref().map_err(Clone::clone)
    }

    /// Tries a remedy in the setup with this number.
    pub fn attempt(&self, remedy: &B::Remedy, number: usize) -> Result<Outcome<B::Detail>, B::Failure> {
        let (setup, _) = self.setups[number];
        let control = || self.control(number);
        let run = self.bench.with_remedy(remedy, setup, &control)?;
        let mut new_harms = unknown(self.bench.harms(&run), &self.known);
        if !new_harms.is_empty() && number > 0 {
            new_harms = unknown(new_harms, &self.bench.harms(control()?));
        }
        Ok(Outcome { setup, benefit: self.bench.benefit(remedy, run, setup, &control)?, new_harms })
    }

    /// Tries a remedy in one setup after another. It has passed if the last outcome does.
    pub fn until_it_fails(&self, remedy: &B::Remedy) -> Result<Vec<Outcome<B::Detail>>, B::Failure> {
        let mut outcomes: Vec<Outcome<B::Detail>> = Vec::new();
        while outcomes.len() < self.setups.len() && outcomes.last().is_none_or(Outcome::passes) {
            outcomes.push(self.attempt(remedy, outcomes.len())?);
        }
        Ok(outcomes)
    }
}

/// Returns the harms that are new: no `known` harm accounts for them.
fn unknown(mut harms: Vec<Suffering>, known: &[Suffering]) -> Vec<Suffering> {
    let mut by_subject: Map<&str, Vec<&Suffering>> = Map::default();
    for old in known {
        by_subject.entry(&old.subject).or_default().push(old);
    }
    harms.retain(|new| {
        let own = by_subject.get(new.subject.as_str()).into_iter().flatten();
        let mut own = own.filter(|old| old.occasion == new.occasion);
        let was_broken = own.clone().any(|old| old.lasts() || old.ends_containers());
        !new.is_slight && !own.any(|old| old.accounts_for(new, was_broken))
    });
    harms
}

impl Suffering {
    fn lasts(&self) -> bool {
        matches!(self.urgency, Urgency::LastingOutage | Urgency::Lasting)
    }

    fn ends_containers(&self) -> bool {
        matches!(self.damage, Damage::Containers | Damage::OomKills)
    }

    /// Whether a harm to the same object is this one, or what is left of it: slow responses instead
    /// of none, for example. A change that stops has cost no pod, so nothing is left of that.
    /// `was_broken` says that the object has lost containers, or had some harm until the end.
    fn accounts_for(&self, new: &Suffering, was_broken: bool) -> bool {
        let is_same = self.class == new.class && self.kind == new.kind;
        let is_graver = self.damage != Damage::Change && (self.damage, self.class) < (new.damage, new.class);
        // A rollout of a broken version is better stopped. One of a sound version is not.
        let is_safe_stop = was_broken && new.damage == Damage::Change;
        // Work that is not done is the same loss, whether or not it is still being tried.
        let is_same_work = is_same && new.damage == Damage::Work;
        let begins_to_last = new.lasts() && new.urgency < self.urgency && !is_safe_stop && !is_same_work;
        (is_same || is_graver) && !begins_to_last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn harm(subject: &str, class: Class, urgency: Urgency) -> Suffering {
        let subject = subject.to_owned();
        Suffering {
            subject,
            occasion: 0,
            kind: String::new(),
            class,
            damage: class.damage(),
            urgency,
            is_slight: false,
        }
    }

    fn outage(subject: &str) -> Suffering {
        harm(subject, Class::NoEndpoint, Urgency::Passing)
    }

    #[test]
    fn only_a_milder_harm_of_the_same_object_is_a_rest() {
        let lack = harm("web", Class::MissingReplicas, Urgency::Lasting);
        for (old, new, is_new) in [
            (outage("web"), harm("web", Class::BelowBudget, Urgency::Passing), false),
            (harm("web", Class::NoEndpoint, Urgency::LongOutage), lack.clone(), false),
            (outage("web"), lack.clone(), true),
            (outage("web"), outage("api"), true),
            (outage("web"), harm("web", Class::NoEndpoint, Urgency::LastingOutage), true),
            (harm("web", Class::Blocked, Urgency::LastingOutage), lack, true),
        ] {
            let case = format!("{old:?}, then {new:?}");
            assert_eq!(unknown(vec![new], &[old]).len(), usize::from(is_new), "{case}");
        }
    }

    #[test]
    fn only_the_rollout_of_a_broken_version_may_stop_instead_of_an_outage() {
        let stop = || vec![harm("web", Class::Blocked, Urgency::LastingOutage)];
        let crashes = Suffering { damage: Damage::Containers, ..harm("web", Class::OtherHarm, Urgency::Passing) };
        assert_eq!(unknown(stop(), &[outage("web")]).len(), 1);
        assert_eq!(unknown(stop(), &[outage("web"), crashes]).len(), 0);
    }

    /// Without a remedy, web is down. In seed 2, db is down too. A remedy states its own harms.
    struct Scripted;

    impl Bench for Scripted {
        type Remedy = fn(Setup) -> Option<&'static str>;
        type Run = Vec<&'static str>;
        type Detail = ();
        type Failure = ();

        fn without_remedy(&self, setup: Setup) -> Result<Self::Run, ()> {
            Ok(if setup.seed == 2 { vec!["web", "db"] } else { vec!["web"] })
        }

        fn with_remedy(&self, remedy: &Self::Remedy, setup: Setup, _: &Control<Self>) -> Result<Self::Run, ()> {
            Ok(Vec::from_iter(remedy(setup)))
        }

        fn harms(&self, run: &Self::Run) -> Vec<Suffering> {
            run.iter().copied().map(outage).collect()
        }

        fn benefit(&self, _: &Self::Remedy, run: Self::Run, _: Setup, _: &Control<Self>) -> Result<Benefit<()>, ()> {
            Ok(Benefit { helps: !run.contains(&"web"), share: 1.0, detail: () })
        }

        fn needs_longer_run(&self) -> bool {
            true
        }
    }

    #[test]
    fn luck_a_delay_and_a_moved_harm_fail_with_any_number_of_seeds() {
        for seeds in [&[1][..], &[1, 2, 3]] {
            let trial = Trial::new(Scripted, vec!["web"], seeds);
            let passes = |remedy| trial.until_it_fails(&remedy).unwrap().iter().all(Outcome::passes);
            assert!(passes(|_| None));
            assert!(passes(|setup| (setup.seed == 2).then_some("db")), "that seed has this harm anyway");
            assert!(!passes(|setup| (setup.seed != 1).then_some("web")));
            assert!(!passes(|setup| setup.is_longer.then_some("web")));
            assert!(!passes(|setup| (setup.seed == 2).then_some("api")));
        }
    }
}
