//! The assignors, which give each partition of a subscribed topic to exactly one subscriber. As in
//! Kafka 4.4, they do not consider racks.
//!
//! Rules: N-2, N-26.

pub(crate) mod problem;
mod range;
mod uniform;

use crate::consumer::assignor::problem::Problem;
use crate::records::Target;

/// A way to distribute partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Assignor {
    /// Balances the number of partitions over all topics, and moves as few as possible.
    Uniform,
    /// Splits each topic into ranges, so that a member gets the same indexes of equal topics.
    Range,
}

impl Assignor {
    /// Returns the name in requests and settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// Returns the assignor with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut all = [Self::Uniform, Self::Range].into_iter();
        all.find(|assignor| assignor.name() == name)
    }

    /// Returns the target of each member.
    pub(super) fn assign(self, problem: &Problem<'_>) -> Vec<Target> {
        match self {
            Self::Uniform => uniform::assign(problem),
            Self::Range => range::assign(problem),
        }
    }
}

#[cfg(test)]
mod tests;
