//! A value that can be replaced while other threads still use its earlier versions.

use std::ops::Deref;
use std::sync::OnceLock;

/// Dereferences to its latest version. It keeps all versions, so it suits only values that rarely change.
#[derive(Debug)]
pub(crate) struct Latest<T> {
    pub(crate) first: T,
    next: OnceLock<Box<Latest<T>>>,
}

impl<T> Latest<T> {
    pub(crate) fn new(first: T) -> Latest<T> {
        Latest { first, next: OnceLock::new() }
    }

    /// Adds a version, unless it equals the latest one. Only one thread may do so at a time.
    pub(crate) fn replace(&self, value: T)
    where
        T: PartialEq,
    {
        if **self != value {
            self.last().next.get_or_init(|| Box::new(Latest::new(value)));
        }
    }

    /// Returns all versions, oldest first.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &T> {
        self.links().map(|link| &link.first)
    }

    fn links(&self) -> impl Iterator<Item = &Latest<T>> {
        std::iter::successors(Some(self), |link| link.next.get().map(Box::as_ref))
    }

    fn last(&self) -> &Latest<T> {
        self.links().last().unwrap_or(self)
    }
}

impl<T> Deref for Latest<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.last().first
    }
}

impl<T> Drop for Latest<T> {
    /// Avoids a recursion that is as deep as the number of versions.
    fn drop(&mut self) {
        while let Some(mut link) = self.next.take() {
            self.next = std::mem::take(&mut link.next);
        }
    }
}
