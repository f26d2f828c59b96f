//! Splits tombstones into batches of limited size.

/// Maximum tombstones per batch.
const MAX_COUNT: usize = 1_000;
/// Maximum key bytes per batch. This is about half of the default `max.message.bytes`, which leaves
/// room for record overhead.
const MAX_BYTES: usize = 512 * 1024;

/// Splits `keys` so that the tombstones of each part fit into one batch. `size` returns the length
/// of a key in bytes.
pub fn tombstone_batches<'k, K>(
    keys: &'k [K],
    size: impl Fn(&K) -> usize + 'k,
) -> impl Iterator<Item = &'k [K]> {
    let mut count = 0;
    let mut bytes = 0;
    keys.chunk_by(move |before, next| {
        if count == 0 {
            count = 1;
            bytes = size(before);
        }
        count += 1;
        bytes += size(next);
        let fits = count <= MAX_COUNT && bytes <= MAX_BYTES;
        if !fits {
            count = 0;
        }
        fits
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lengths(keys: &[usize]) -> Vec<usize> {
        let batches = tombstone_batches(keys, |size| *size);
        batches.map(<[_]>::len).collect()
    }

    #[test]
    fn batches_are_limited_by_count_and_by_bytes() {
        assert_eq!(lengths(&[10; 2_500]), [1_000, 1_000, 500]);
        assert_eq!(lengths(&[32_767; 33]), [16, 16, 1]);
        assert_eq!(lengths(&[600_000, 1, 600_000]), [1, 1, 1]);
        assert_eq!(lengths(&[]), [0; 0]);
        let mixed: Vec<usize> = (0..5_000).map(|n| n * 37 % 3_000).collect();
        assert_eq!(lengths(&mixed).iter().sum::<usize>(), 5_000);
    }
}
