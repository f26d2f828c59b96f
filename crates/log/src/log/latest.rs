//! A value that can be replaced while other threads borrow it.

use std::ops::Deref;
use std::sync::OnceLock;

/// Dereferences to the newest value. Earlier values stay allocated, so use it only for rare changes.
#[derive(Debug)]
pub(crate) struct Latest<T> {
    value: T,
    next: OnceLock<Box<Latest<T>>>,
}

impl<T> Latest<T> {
    pub(crate) fn new(value: T) -> Self {
        Self {
            value,
            next: OnceLock::new(),
        }
    }

    /// Replaces the value. The caller must exclude concurrent replacements.
    pub(crate) fn replace(&self, value: T) {
        self.last().next.get_or_init(|| Box::new(Self::new(value)));
    }

    fn last(&self) -> &Self {
        let mut last = self;
        while let Some(next) = last.next.get() {
            last = next;
        }
        last
    }
}

impl<T> Deref for Latest<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.last().value
    }
}
