//! Matches a client's address against the host of an ACL. Rule: Q-41.

use std::net::IpAddr;

/// Returns `true` if `host` is `*`, the address itself, or a range that contains it.
pub(super) fn matches(host: &str, address: IpAddr) -> bool {
    let contains = |(network, bits): (IpAddr, u32)| {
        let (difference, width) = match (network, address.to_canonical()) {
            (IpAddr::V4(a), IpAddr::V4(b)) => (u128::from(a.to_bits() ^ b.to_bits()), 32),
            (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits(), 128),
            _ => return false,
        };
        difference.checked_shr(width - bits).unwrap_or(0) == 0
    };
    host == "*" || range(host).is_some_and(contains)
}

/// Parses an address or a CIDR range into the network and the length of its prefix in bits.
pub(crate) fn range(host: &str) -> Option<(IpAddr, u32)> {
    let (network, bits) = host.split_once('/').unzip();
    let network: IpAddr = network.unwrap_or(host).parse().ok()?;
    let network = network.to_canonical();
    let width = if network.is_ipv4() { 32 } else { 128 };
    let bits = bits.map_or(Ok(width), str::parse).ok()?;
    (bits <= width).then_some((network, bits))
}
