//! Runs of a world, in numbers: the events between given states, or classes of states.

use rumormill_core::trace::Title;

use super::engine::Engine;
use super::explain::Happened;
use super::plain::{Plain, lines};
use super::{Successors, WorldError};

/// Why a run cannot be shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Untold {
    /// The world itself is at fault.
    #[error(transparent)]
    World(#[from] WorldError),
    /// The states are not a run of the world.
    #[error("no step of the world leads from state {0} of the run to the next")]
    NoStep(usize),
    /// A run has at least one state.
    #[error("the run has no state")]
    Empty,
}

/// A run in numbers.
pub(super) struct Course {
    /// Each machine before its start and after its last step: first those of the group, then later lives.
    pub(super) lives: Vec<(u32, u32)>,
    pub(super) happened: Vec<Happened>,
    /// For a run that goes round for ever: after the last event, the one at this place follows again.
    pub(super) back_to: Option<usize>,
}

/// A run in words, with its trace.
pub struct Told {
    scenes: Vec<Plain>,
    back_to: Option<usize>,
    /// The trace of the run, which replays.
    pub trace: Vec<u8>,
}

impl Told {
    /// The run, a numbered line for each event.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        lines(&self.scenes, self.back_to)
    }

    pub(crate) fn scenes(&self) -> &[Plain] {
        &self.scenes
    }
}

impl Engine {
    /// Shows a run through these classes, each given by the state that represents it.
    pub(crate) fn tell(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
        title: &Title,
    ) -> Result<Told, Untold> {
        Ok(self.told(&self.course_through(classes, back_to)?, title)?)
    }

    /// The run in words, with its trace.
    pub(super) fn told(&self, course: &Course, title: &Title) -> Result<Told, WorldError> {
        let (scenes, trace) = (self.words(&course.happened)?, self.trace(course, title)?);
        Ok(Told { scenes, back_to: course.back_to, trace })
    }

    /// The events of a run through these classes, in words.
    pub(crate) fn scenes_through(&self, classes: &[&[u8]]) -> Result<Vec<Plain>, Untold> {
        Ok(self.words(&self.course_through(classes, None)?.happened)?)
    }

    /// The events between a state and one of its successors, in a line.
    pub(crate) fn tell_step(&self, before: &[u8], after: &[u8]) -> Option<String> {
        let scenes = self.words(&self.explain(before, after).ok()??).ok()?;
        Some(scenes.iter().map(Plain::tell).collect::<Vec<_>>().join("; "))
    }

    /// A run through these classes.
    pub(super) fn course_through(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<Course, Untold> {
        let (states, back_to) = self.follow(classes, back_to)?;
        let states: Vec<_> = states.iter().map(|state| &state[..]).collect();
        self.course(&states, back_to)
    }

    /// The run through these states, of which the first is a first state; after the last it goes on from the
    /// one at `back_to`, if any.
    pub(super) fn course(
        &self,
        states: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<Course, Untold> {
        let returns_to = back_to.and_then(|place| states.get(place));
        let states = [states, returns_to.map_or(&[], std::slice::from_ref)].concat();
        let first = states.first().ok_or(Untold::Empty)?;
        let mut happened = self.explain_first(first)?.ok_or(Untold::NoStep(0))?;
        let mut goes_on_at = (back_to == Some(0)).then_some(happened.len());
        for (place, pair) in states.windows(2).enumerate() {
            happened.extend(self.explain(pair[0], pair[1])?.ok_or(Untold::NoStep(place))?);
            if back_to == Some(place + 1) {
                goes_on_at = Some(happened.len());
            }
        }
        Ok(Course { lives: self.lives(&happened), happened, back_to: goes_on_at })
    }

    /// The machines of a run with these events, each before its start and after its last whole step.
    pub(super) fn lives(&self, happened: &[Happened]) -> Vec<(u32, u32)> {
        let steps = &mut *self.steps();
        let group = (0..self.rules.group.len()).map(|life| steps.machines.unborn(life));
        let mut lives: Vec<_> = group.map(|born| (born, born)).collect();
        for happened in happened {
            let Happened::Acted(acted) = happened else { continue };
            let last = if acted.torn { acted.local } else { acted.outcome.local };
            match lives.iter_mut().find(|(born, _)| steps.outline(*born).me == acted.node) {
                Some(life) => life.1 = last,
                None => lives.push((acted.local, last)),
            }
        }
        lives
    }

    /// A run of the world through these classes, of which the first is that of a first state, and where it
    /// goes round.
    ///
    /// A run that goes round through classes comes back with other names, or in another order; it is followed
    /// until a state comes again, as one must, since a class is finite.
    fn follow(
        &self,
        classes: &[&[u8]],
        back_to: Option<usize>,
    ) -> Result<(Vec<Vec<u8>>, Option<usize>), Untold> {
        let (mut states, mut came_back): (Vec<Vec<u8>>, Vec<usize>) = (Vec::new(), Vec::new());
        let mut ways = self.first_states()?;
        let mut next = Some(0);
        while let Some(place) = next {
            let members = self.members(&ways, classes.get(place).ok_or(Untold::Empty)?)?;
            if back_to == Some(place) {
                let known = |&&before: &&usize| members.contains(&&states[before][..]);
                if let Some(&before) = came_back.iter().find(known) {
                    return Ok((states, Some(before)));
                }
                came_back.push(states.len());
            }
            let no_step = Untold::NoStep(states.len().saturating_sub(1));
            let state = members.first().ok_or(no_step)?.to_vec();
            self.expand(&state, &mut ways)?;
            states.push(state);
            next = if place + 1 < classes.len() { Some(place + 1) } else { back_to };
        }
        Ok((states, None))
    }

    /// The outcomes that are states of the class.
    fn members<'a>(&self, ways: &'a Successors, class: &[u8]) -> Result<Vec<&'a [u8]>, WorldError> {
        let mut members = Vec::new();
        for (_, state) in ways.choices().flat_map(|choice| ways.outcomes(choice)) {
            if *self.class_of(state)?.representative == *class {
                members.push(state);
            }
        }
        Ok(members)
    }
}
