//! Evaluates expressions, and counts their cost.

use clustersim_base::{Name, SortedMap};
use regex_lite::Regex;

use super::admission::Program;
use super::syntax::{Expr, Macro, Op};
use super::{Authorizer, Evaluated, Fault, Val, error, library, types};

/// The cost of one expression, and of all expressions for one request (apiserver
/// `apis/cel/config.go`: `PerCallLimit`, `RuntimeCELCostBudget`).
const COST_MAX: u64 = 1_000_000;
const BUDGET: u64 = 10_000_000;
/// The simulator's own limit, for what upstream does lazily or doesn't count. A unit is a step, or
/// four bytes that are read or allocated.
const WORK_MAX: usize = 40_000_000;
/// The work for each element of a new list: the 32 bytes of a value on a 64-bit machine. The limit
/// must be the same on all machines.
pub(super) const ELEMENT: usize = 8;
const _: () = assert!(size_of::<Val>() <= 4 * ELEMENT);
/// The depth of evaluations, which includes that of their variables, and the depth of values.
const DEPTH_MAX: usize = 300;

/// Evaluates the expressions for one request.
#[derive(Default)]
pub struct Machine<'p> {
    /// Without one, the answers of `authorizer` are unknown.
    pub authorizer: Option<&'p Authorizer<'p>>,
    globals: Vec<(&'static str, Val)>,
    /// The variables of macros. A later one hides an earlier one.
    locals: Vec<(Name, Val)>,
    /// The `variables` of a policy, and the results of those that have been read.
    variables: &'p [(Name, Program)],
    results: SortedMap<usize, Evaluated>,
    pub(super) patterns: SortedMap<Name, Regex>,
    cost: u64,
    spent: u64,
    work: usize,
    depth: usize,
}

impl<'p> Machine<'p> {
    pub fn with_variables(variables: &'p [(Name, Program)]) -> Machine<'p> {
        Machine { variables, ..Machine::default() }
    }

    pub fn set(&mut self, name: &'static str, value: Val) {
        self.globals.retain(|(other, _)| *other != name);
        self.globals.push((name, value));
    }

    /// The result of a whole expression, which has a limit of its own.
    pub(super) fn run(&mut self, expr: &Expr) -> Evaluated {
        let outer = (std::mem::take(&mut self.cost), std::mem::take(&mut self.locals));
        let result = self.eval(expr);
        (self.cost, self.locals) = outer;
        result
    }

    pub(super) fn charge(&mut self, cost: usize) -> Evaluated<()> {
        (self.cost, self.spent) = (self.cost.saturating_add(cost as u64), self.spent.saturating_add(cost as u64));
        match (self.cost > COST_MAX, self.spent > BUDGET) {
            (true, _) => Err(Fault::TooCostly),
            (_, true) => Err(Fault::OverBudget),
            _ => Ok(()),
        }
    }

    /// Call this before the work is done.
    pub(super) fn work(&mut self, units: usize) -> Evaluated<()> {
        self.work = self.work.saturating_add(units);
        if self.is_exhausted() {
            Err(Fault::Unknown("it is too expensive for the simulator".to_owned()))
        } else {
            Ok(())
        }
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.work > WORK_MAX
    }

    fn eval(&mut self, expr: &Expr) -> Evaluated {
        let too_deep = || Fault::Unknown("it is nested too deeply for the simulator".to_owned());
        self.work(1)?;
        if self.depth >= DEPTH_MAX {
            return Err(too_deep());
        }
        self.depth += 1;
        let result = self.step(expr);
        self.depth -= 1;
        let value = result?;
        if value.known()?.depth() > DEPTH_MAX { Err(too_deep()) } else { Ok(value) }
    }

    fn step(&mut self, Expr { op, args, .. }: &Expr) -> Evaluated {
        match op {
            Op::Literal(value) => Ok(value.clone()),
            Op::Ident(name) => self.charge(1).and_then(|()| self.read(name)),
            Op::Select(field) if self.is_variables(&args[0]) => self.variable(field),
            Op::Has(_) if self.is_variables(&args[0]) => Ok(Val::Bool(true)),
            Op::Select(field) | Op::MaybeSelect(field) | Op::Has(field) => self.select(op, &args[0], field),
            Op::List => self.literal(args, false),
            Op::Map | Op::Struct(_) => self.literal(args, true),
            Op::IfPresent => self.eval(&args[0]),
            Op::Logic(decisive) => self.decide(*decisive, args.len(), &mut |machine, nth| machine.test(&args[nth])),
            Op::Choice => self.test(&args[0]).and_then(|holds| self.eval(&args[if holds { 1 } else { 2 }])),
            Op::Call(name) => self.call(name, args),
            Op::Loop(kind, variables) => self.comprehension(*kind, variables, args),
        }
    }

    fn test(&mut self, expr: &Expr) -> Evaluated<bool> {
        if let Val::Bool(holds) = self.eval(expr)? { Ok(holds) } else { Err(Fault::no_overload()) }
    }

    fn read(&self, name: &Name) -> Evaluated {
        let local = self.locals.iter().rfind(|(own, _)| own == name).map(|(_, value)| value);
        let found = local.or_else(|| self.globals.iter().find(|(own, _)| *name == **own).map(|(_, value)| value));
        let found = found.cloned().or_else(|| types::named(name).map(Val::Type));
        found.ok_or_else(|| Fault::Unknown(format!("the simulator lacks the variable {name}")))
    }

    fn is_variables(&self, expr: &Expr) -> bool {
        expr.is_variable("variables") && self.locals.iter().all(|(name, _)| *name != "variables")
    }

    /// A variable of a policy is evaluated when it is first read.
    fn variable(&mut self, name: &Name) -> Evaluated {
        let variables = self.variables;
        self.charge(2).and_then(|()| self.work(variables.len()))?;
        let Some(nth) = variables.iter().position(|(own, _)| own == name) else {
            return error(format!("no such key: {name}"));
        };
        if let Some(result) = self.results.get(&nth) {
            return result.clone();
        }
        let result = variables[nth].1.run(self).map_err(|fault| match fault {
            Fault::Error(_) | Fault::TooCostly => {
                Fault::Error(format!("composited variable \"{name}\" fails to evaluate: {fault}"))
            }
            Fault::OverBudget | Fault::Unknown(_) => fault,
        });
        self.results.insert(nth, result.clone());
        result
    }

    fn select(&mut self, op: &Op, owner: &Expr, field: &Name) -> Evaluated {
        let (owner, key) = (self.eval(owner)?, Val::Str(field.clone()));
        let is_test = matches!(op, Op::Has(_));
        self.charge(usize::from(!is_test)).and_then(|()| self.work(field.len() / 4))?;
        match library::look_up(&owner, &key, !matches!(op, Op::Select(_)))? {
            Val::Optional(found) if is_test => Ok(Val::Bool(found.is_some())),
            found => Ok(found),
        }
    }

    fn literal(&mut self, args: &[Expr], is_map: bool) -> Evaluated {
        self.charge(if is_map { 30 } else { 10 }).and_then(|()| self.work(ELEMENT * args.len()))?;
        let (mut items, mut entries) = (Vec::new(), Vec::new());
        for parts in args.chunks(1 + usize::from(is_map)) {
            let key = if is_map { Some(self.eval(&parts[0])?) } else { None };
            let written = &parts[parts.len() - 1];
            let value = match (self.eval(written)?, &written.op) {
                (Val::Optional(None), Op::IfPresent) => continue,
                (Val::Optional(Some(value)), Op::IfPresent) => Val::clone(&value),
                (value, _) => value,
            };
            match key {
                Some(key) => entries.push((self.key(key)?, value)),
                None => items.push(value),
            }
        }
        Ok(if is_map { Val::map(entries, false) } else { Val::list(items) })
    }

    fn key(&mut self, key: Val) -> Evaluated {
        match &key {
            Val::Str(text) => self.work(text.len() / 4).map(|()| key),
            Val::Bool(_) | Val::Int(_) | Val::Uint(_) => Ok(key),
            _ => Err(Fault::Unknown(format!("it has a map with a key of the type {}", key.type_name()))),
        }
    }

    /// One term with the `decisive` value decides, even if others fail or are unknown.
    pub(super) fn decide(
        &mut self,
        decisive: bool,
        terms: usize,
        term: &mut dyn FnMut(&mut Self, usize) -> Evaluated<bool>,
    ) -> Evaluated {
        let mut result = Ok(Val::Bool(!decisive));
        for nth in 0..terms {
            match (term(self, nth), &result) {
                (Ok(value), _) if value == decisive => return Ok(Val::Bool(decisive)),
                (Err(fault @ (Fault::TooCostly | Fault::OverBudget)), _) => return Err(fault),
                (Err(fault), _) if self.is_exhausted() => return Err(fault),
                (Err(fault), Ok(_)) | (Err(fault @ Fault::Unknown(_)), Err(Fault::Error(_))) => result = Err(fault),
                _ => {}
            }
        }
        result
    }

    fn call(&mut self, name: &str, args: &[Expr]) -> Evaluated {
        let mut values = Vec::with_capacity(args.len());
        for argument in args {
            match (name, &values[..]) {
                (".or", [present @ Val::Optional(Some(_))]) => return Ok(Val::clone(present)),
                (".orValue", [Val::Optional(Some(value))]) => return Ok(Val::clone(value)),
                _ => values.push(self.eval(argument)?),
            }
        }
        library::call(self, name, &values)
    }

    fn comprehension(&mut self, kind: Macro, variables: &[Name], args: &[Expr]) -> Evaluated {
        let range = self.eval(&args[0])?;
        let count = match (&range, matches!(kind, Macro::OptMap | Macro::OptFlatMap)) {
            (Val::List(list), false) => list.items.len(),
            (Val::Map(map), false) => map.entries.len(),
            (Val::Optional(value), true) => usize::from(value.is_some()),
            _ => return Err(Fault::no_overload()),
        };
        let (outer, body) = (self.locals.len(), &args[args.len() - 1]);
        // Sets the variables, and returns the value of the first one.
        let bind = |machine: &mut Self, nth: usize| {
            let (first, second) = match &range {
                Val::List(list) if variables.len() == 1 => (list.items[nth].clone(), Val::Null),
                Val::List(list) => (Val::Int(nth as i64), list.items[nth].clone()),
                Val::Map(map) => map.entries[nth].clone(),
                Val::Optional(Some(value)) => (Val::clone(value), Val::Null),
                _ => unreachable!("the range has this element"),
            };
            machine.locals.truncate(outer);
            machine.locals.extend(variables.iter().cloned().zip([first.clone(), second]));
            first
        };
        let result = if matches!(kind, Macro::All | Macro::Exists) {
            self.decide(kind == Macro::Exists, count, &mut |machine, nth| {
                bind(machine, nth);
                machine.charge(3).and_then(|()| machine.test(body))
            })
        } else {
            self.collect(kind, count, &bind, args).and_then(|entries| self.finish(kind, entries))
        };
        self.locals.truncate(outer);
        result
    }

    /// The first variable and the result for each element that passes the condition of a macro.
    fn collect(
        &mut self,
        kind: Macro,
        count: usize,
        bind: &dyn Fn(&mut Self, usize) -> Val,
        args: &[Expr],
    ) -> Evaluated<Vec<(Val, Val)>> {
        let (mut entries, only_tests) = (Vec::new(), matches!(kind, Macro::Filter | Macro::ExistsOne));
        for nth in 0..count {
            let first = bind(self, nth);
            self.charge(1)?;
            if (only_tests || args.len() == 3) && !self.test(&args[1])? {
                continue;
            }
            self.charge(if kind == Macro::ExistsOne { 1 } else { 11 }).and_then(|()| self.work(ELEMENT))?;
            entries.push((first.clone(), if only_tests { first } else { self.eval(&args[args.len() - 1])? }));
        }
        Ok(entries)
    }

    fn finish(&mut self, kind: Macro, mut entries: Vec<(Val, Val)>) -> Evaluated {
        Ok(match kind {
            Macro::All | Macro::Exists => unreachable!("these macros collect nothing"),
            Macro::ExistsOne => Val::Bool(entries.len() == 1),
            Macro::Filter | Macro::Map => Val::list(entries.into_iter().map(|(_, value)| value).collect()),
            Macro::MapValues => Val::map(entries, false),
            Macro::OptMap => Val::optional(entries.pop().map(|(_, value)| value)),
            Macro::OptFlatMap => entries.pop().map_or(Val::Optional(None), |(_, value)| value),
            Macro::MapEntries => {
                let mut all = Vec::new();
                for (_, part) in &entries {
                    let Val::Map(part) = part else { return Err(Fault::no_overload()) };
                    self.work(2 * ELEMENT * part.entries.len())?;
                    all.extend_from_slice(&part.entries);
                }
                match (all.len(), Val::map(all, false)) {
                    (count, Val::Map(map)) if map.entries.len() < count => {
                        return error("insert failed: key already exists");
                    }
                    (_, map) => map,
                }
            }
        })
    }
}
