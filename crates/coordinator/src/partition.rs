//! Maps a group id or transactional id to its coordinating partition.
//!
//! Rules: A-30.

/// Returns the partition that coordinates `key`, or 0 if `partition_count` is not positive.
///
/// The result is the absolute value of Java's `String.hashCode` (over UTF-16 units) modulo the
/// partition count. A hash of `i32::MIN` counts as 0.
pub fn partition_for_key(key: &str, partition_count: i32) -> i32 {
    let hash = key.encode_utf16().fold(0_i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    // `checked_abs` fails for i32::MIN only, which Kafka maps to 0.
    hash.checked_abs()
        .unwrap_or(0)
        .checked_rem(partition_count.max(1))
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    // the expected values of Java's hashCode were computed independently of this code.
    #[test]
    fn keys_map_to_the_same_partitions_as_in_java() {
        assert_eq!(partition_for_key("", 50), 0);
        assert_eq!(partition_for_key("a", 50), 97 % 50);
        assert_eq!(partition_for_key("ab", 50), (97 * 31 + 98) % 50);
        // "Aa" and "BB" are the textbook collision: 2112.
        assert_eq!(partition_for_key("Aa", i32::MAX), 2112);
        assert_eq!(partition_for_key("BB", i32::MAX), 2112);
        // hashCode("polygenelubricants") is Integer.MIN_VALUE, whose abs is defined as 0.
        assert_eq!(partition_for_key("polygenelubricants", 50), 0);
        // hashCode("hello") = 99162322.
        assert_eq!(partition_for_key("hello", 50), 22);
        // hashCode("test-group") = 627841412.
        assert_eq!(partition_for_key("test-group", 50), 12);
        // hashCode("my-group") = -1906497762. Kafka negates a negative hash. Clearing the sign bit
        // instead would give partition 36.
        assert_eq!(partition_for_key("my-group", 50), 12);
        assert_eq!(partition_for_key("connect-cluster", 50), 13);
    }

    // a character outside the Basic Multilingual Plane is hashed as two UTF-16 units.
    #[test]
    fn surrogates_are_hashed_one_by_one() {
        let expected = 0xD83D * 31 + 0xDE00;
        assert_eq!(partition_for_key("\u{1F600}", i32::MAX), expected);
    }

    #[test]
    fn invalid_partition_counts_do_not_panic() {
        assert_eq!(partition_for_key("hello", 0), 0);
        assert_eq!(partition_for_key("hello", -3), 0);
    }
}
