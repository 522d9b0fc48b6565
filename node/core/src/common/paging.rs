//! Splits lists into pages that fit in a message. An oversized item gets its own page, so that
//! paging always makes progress.

use alloc::vec::Vec;

/// Returns the first page of `items` and whether more items follow. The page has at most `limit`
/// items and at most `bytes_max` bytes, as measured by `bytes_of`.
pub(crate) fn first_page<T>(
    items: impl Iterator<Item = T>,
    limit: usize,
    bytes_max: usize,
    bytes_of: impl Fn(&T) -> usize,
) -> (Vec<T>, bool) {
    let mut page = Vec::new();
    let mut bytes = 0;
    for item in items {
        bytes += bytes_of(&item);
        if page.len() == limit || (bytes > bytes_max && !page.is_empty()) {
            return (page, true);
        }
        page.push(item);
    }
    (page, false)
}

/// Splits `items` into lists of at most `bytes_max` bytes.
pub(crate) fn split<T>(items: Vec<T>, bytes_max: usize, bytes_of: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut lists = Vec::<Vec<T>>::new();
    let mut bytes = 0;
    for item in items {
        let cost = bytes_of(&item);
        bytes += cost;
        match lists.last_mut() {
            Some(list) if bytes <= bytes_max => list.push(item),
            _ => {
                lists.push([item].into());
                bytes = cost;
            }
        }
    }
    lists
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn pages_are_filled_exactly_and_oversized_items_get_their_own() {
        assert_eq!(split(vec![9, 2, 3, 1, 9], 5, |bytes| *bytes), [&[9][..], &[2, 3], &[1], &[9]]);
        let page = |items: &[usize], limit| first_page(items.iter().copied(), limit, 5, |bytes| *bytes);
        assert_eq!([page(&[9, 1], 7), page(&[2, 3, 1], 7)], [(vec![9], true), (vec![2, 3], true)]);
        assert_eq!([page(&[1, 1], 1), page(&[1, 1], 2)], [(vec![1], true), (vec![1, 1], false)]);
    }
}
