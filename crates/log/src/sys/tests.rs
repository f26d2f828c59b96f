//! File system test hooks: a change journal, a count of read bytes, a simulated full disk and file handle exhaustion.

pub(crate) mod full_disk;
pub(crate) mod handles;
pub(crate) mod journal;
pub(crate) mod reads;

use super::*;

#[test]
fn short_writes_continue_and_errors_are_returned() {
    let data: Vec<u8> = (0..=255).collect();
    for step in [1, 7, 100, 1000] {
        let mut pieces: Vec<_> = data.chunks(13).map(IoSlice::new).collect();
        let mut out = vec![0; 300];
        write_pieces(&mut pieces, 20, |pieces, at| {
            let all: Vec<u8> = pieces.iter().flat_map(|p| p.iter().copied()).collect();
            let n = all.len().min(step);
            out[at as usize..at as usize + n].copy_from_slice(&all[..n]);
            Ok(n)
        })
        .unwrap();
        assert_eq!(out[20..276], data);
    }
    let mut pieces = [IoSlice::new(&data)];
    assert!(write_pieces(&mut pieces, 0, |_, _| Ok(0)).is_err());
    let mut pieces = [IoSlice::new(b"")];
    assert!(write_pieces(&mut pieces, 0, |_, _| Ok(0)).is_ok());
}
