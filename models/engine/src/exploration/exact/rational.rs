//! Solves the Bellman equations exactly, by policy iteration in rational numbers.
//!
//! Each unknown is the value of a state, in which the scheduler has several choices. A *policy*
//! selects one choice for each unknown. The first policy comes from a floating-point approximation,
//! so it is usually optimal already.
//!
//! With the policy fixed, the equations are linear, and are solved exactly. Each unknown then
//! switches to a better choice if it has one. This repeats until no unknown switches.
//!
//! The result is correct only if the equations have a unique solution. The caller ensures this by
//! merging each end component (a set of states in which a run can stay for ever) into one unknown.

use std::collections::BTreeMap;

use num_rational::BigRational;
use num_traits::{One, Zero};

use super::Optimum;
use super::interval::from_below;
use super::number::{Interval, Number};
use super::system::System;

/// The maximum number of *cuts* in a strongly connected component. Cuts are unknowns whose removal
/// breaks all cycles; they are solved by Gaussian elimination.
const MAX_CUTS: usize = 48;

/// The values of the unknowns; `None` if a component cannot be solved within [`MAX_CUTS`] cuts.
pub(super) fn solve(system: &System<BigRational>, optimum: Optimum) -> Option<Vec<BigRational>> {
    let mut policy = first_policy(system, optimum);
    loop {
        let values = evaluate(system, &policy)?;
        if !improve(system, optimum, &values, &mut policy) {
            return Some(values);
        }
    }
}

/// Chooses the initial policy from approximate floating-point values. It need not be optimal, since
/// policy iteration improves it.
fn first_policy(system: &System<BigRational>, optimum: Optimum) -> Vec<usize> {
    let rough = system.translated(Interval::around);
    let values = from_below(&rough, optimum);
    let best = |unknown| {
        let mut best: Option<(usize, f64)> = None;
        for choice in rough.choices_of(unknown) {
            let value = rough.choice_value(choice, &values).low;
            if best.is_none_or(|(_, known)| optimum.prefers(&value, &known)) {
                best = Some((choice, value));
            }
        }
        best.map_or(0, |(choice, _)| choice)
    };
    (0..rough.len() as u32).map(best).collect()
}

/// Switches to better choices; returns false if there are none.
fn improve(
    system: &System<BigRational>,
    optimum: Optimum,
    values: &[BigRational],
    policy: &mut [usize],
) -> bool {
    let mut improved = false;
    for unknown in 0..system.len() as u32 {
        let mut best = values[unknown as usize].clone();
        for choice in system.choices_of(unknown) {
            let value = system.choice_value(choice, values);
            if optimum.prefers(&value, &best) {
                best = value;
                policy[unknown as usize] = choice;
                improved = true;
            }
        }
    }
    improved
}

/// The values of the unknowns if each takes the choice of the policy.
fn evaluate(system: &System<BigRational>, policy: &[usize]) -> Option<Vec<BigRational>> {
    let edges = system.edges(|unknown, choice| policy[unknown as usize] == choice);
    let mut values = vec![BigRational::zero(); system.len()];
    for component in edges.components().lists() {
        match *component {
            [unknown] if !edges.of(unknown).contains(&unknown) => {
                values[unknown as usize] = system.choice_value(policy[unknown as usize], &values);
            }
            _ => Cycle::new(system, policy, component).solve(&mut values)?,
        }
    }
    Some(values)
}

/// An affine function of the values at the cuts.
#[derive(Clone, Default)]
struct Affine {
    constant: BigRational,
    factors: BTreeMap<u32, BigRational>,
}

impl Affine {
    fn add_product(&mut self, weight: &BigRational, other: &Self) {
        self.constant.add_product(weight, &other.constant);
        for (&cut, factor) in &other.factors {
            let sum = self.factors.entry(cut).or_insert_with(BigRational::zero);
            sum.add_product(weight, factor);
        }
    }
}

/// A strongly connected component of a Markov chain. Some of its unknowns are chosen as *cuts*,
/// such that every cycle passes through a cut. Once the values of the cuts are known, the other
/// values follow by substitution.
struct Cycle<'a> {
    system: &'a System<BigRational>,
    policy: &'a [usize],
    /// The unknowns in evaluation order. Within the component, each equation uses only earlier
    /// unknowns and cuts.
    order: Vec<u32>,
    /// Maps the unknown of each cut to its index among the cuts.
    cuts: BTreeMap<u32, u32>,
}

impl<'a> Cycle<'a> {
    fn new(system: &'a System<BigRational>, policy: &'a [usize], component: &[u32]) -> Self {
        let mut cycle = Self { system, policy, order: Vec::new(), cuts: BTreeMap::new() };
        cycle.search(component);
        for (index, cut) in cycle.cuts.values_mut().enumerate() {
            *cut = index as u32;
        }
        cycle
    }

    /// Depth-first search: the target of each back edge becomes a cut.
    fn search(&mut self, component: &[u32]) {
        #[derive(Clone, Copy, PartialEq)]
        enum Mark {
            New,
            Open,
            Done,
        }
        let mut marks: BTreeMap<u32, Mark> = component.iter().map(|&m| (m, Mark::New)).collect();
        let root = component[0];
        let mut path = vec![(root, 0)];
        marks.insert(root, Mark::Open);
        while let Some((at, next)) = path.last_mut() {
            let terms = self.system.terms_of(self.policy[*at as usize]);
            let Some(term) = terms.get(*next) else {
                marks.insert(*at, Mark::Done);
                self.order.push(*at);
                path.pop();
                continue;
            };
            *next += 1;
            match marks.get(&term.unknown) {
                Some(Mark::New) => {
                    marks.insert(term.unknown, Mark::Open);
                    path.push((term.unknown, 0));
                }
                Some(Mark::Open) => {
                    self.cuts.insert(term.unknown, 0);
                }
                Some(Mark::Done) | None => {}
            }
        }
    }

    /// Writes the values of the component's unknowns into `values`. Returns `None` if there are too
    /// many cuts, or if the equations have no unique solution.
    fn solve(&self, values: &mut [BigRational]) -> Option<()> {
        if self.cuts.len() > MAX_CUTS {
            return None;
        }
        let expressions = self.expressions(values);
        let at_cuts = self.at_cuts(&expressions)?;
        for (&unknown, expression) in self.order.iter().zip(&expressions) {
            let mut value = expression.constant.clone();
            for (&cut, factor) in &expression.factors {
                value.add_product(factor, &at_cuts[cut as usize]);
            }
            values[unknown as usize] = value;
        }
        Some(())
    }

    /// Expresses each unknown of `order` as an affine function of the values at the cuts.
    fn expressions(&self, values: &[BigRational]) -> Vec<Affine> {
        let mut expressions: Vec<Affine> = Vec::with_capacity(self.order.len());
        let index_of: BTreeMap<u32, usize> =
            self.order.iter().enumerate().map(|(index, &unknown)| (unknown, index)).collect();
        for &unknown in &self.order {
            let choice = self.policy[unknown as usize];
            let constant = self.system.constant(choice).clone();
            let mut sum = Affine { constant, factors: BTreeMap::new() };
            for &term in self.system.terms_of(choice) {
                let factor = self.system.factor(term);
                if let Some(&cut) = self.cuts.get(&term.unknown) {
                    *sum.factors.entry(cut).or_insert_with(BigRational::zero) += factor;
                } else if let Some(&index) = index_of.get(&term.unknown) {
                    sum.add_product(factor, &expressions[index]);
                } else {
                    sum.constant.add_product(factor, &values[term.unknown as usize]);
                }
            }
            expressions.push(sum);
        }
        expressions
    }

    /// The values at the cuts, by Gaussian elimination.
    fn at_cuts(&self, expressions: &[Affine]) -> Option<Vec<BigRational>> {
        let members = self.order.iter().zip(expressions);
        let mut rows: Vec<(u32, Affine)> = members
            .filter_map(|(unknown, row)| Some((*self.cuts.get(unknown)?, row.clone())))
            .collect();
        rows.sort_unstable_by_key(|(cut, _)| *cut);
        // Each row is an equation `cut = expression`. Forward elimination removes the earlier cuts
        // and the row's own cut from the expression. Back substitution then removes the later cuts.
        for index in 0..rows.len() {
            let (done, rest) = rows.split_at_mut(index);
            let row = &mut rest[0].1;
            for (cut, earlier) in done.iter() {
                replace(row, *cut, earlier);
            }
            eliminate_itself(row, index as u32)?;
        }
        for index in (0..rows.len()).rev() {
            let (before, rest) = rows.split_at_mut(index);
            let (cut, row) = &rest[0];
            before.iter_mut().for_each(|(_, earlier)| replace(earlier, *cut, row));
        }
        Some(rows.into_iter().map(|(_, row)| row.constant).collect())
    }
}

/// Substitutes an expression for a cut.
fn replace(row: &mut Affine, cut: u32, by: &Affine) {
    if let Some(factor) = row.factors.remove(&cut) {
        row.add_product(&factor, by);
    }
}

/// Removes `cut` from the right-hand side of its own equation: `x = a * x + b` becomes
/// `x = b / (1 - a)`. Returns `None` if `a` is 1, which means that no transition leaves the cycle.
fn eliminate_itself(row: &mut Affine, cut: u32) -> Option<()> {
    let Some(own) = row.factors.remove(&cut) else { return Some(()) };
    if own.is_one() {
        return None;
    }
    let scale = (BigRational::one() - own).recip();
    row.constant *= &scale;
    row.factors.values_mut().for_each(|factor| *factor *= &scale);
    Some(())
}
