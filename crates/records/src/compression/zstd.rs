//! The Zstandard codec. It reads any number of frames as a stream and writes a single frame.

use std::cell::Cell;
use std::io;

use zstd::stream::raw::{InBuffer, Operation, OutBuffer, WriteBuf};
use zstd::stream::zio::Reader;
use zstd::zstd_safe::{DCtx, ResetDirective, get_error_name};

use crate::compression::buffer::Buffer;
use crate::compression::decoding::{CodecError, corrupt, read_piece};

/// Kafka's default of `compression.zstd.level`.
const DEFAULT_LEVEL: i32 = 3;
/// A thread keeps its decompression context for reuse only up to this size. The limit leaves room
/// for the 2 MiB window of the default level and an input buffer.
const MAX_CACHED_BYTES: usize = 3 * 1024 * 1024;

thread_local! {
    static CACHED: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// A decompression context that each thread reuses across batches. Creating one costs as much as
/// decompressing a small batch.
struct Context(Option<DCtx<'static>>);

pub(super) struct Decoder<'a>(Reader<&'a [u8], Context>);

impl<'a> Decoder<'a> {
    pub(super) fn new(data: &'a [u8]) -> Result<Self, CodecError> {
        let context = CACHED.take().or_else(DCtx::try_create);
        let context = context.ok_or_else(|| corrupt("cannot allocate a decompression context"))?;
        let mut context = Context(Some(context));
        context.reinit()?;
        Ok(Self(Reader::new(data, context)))
    }

    pub(super) fn read_more(&mut self, out: &mut Buffer, limit: usize) -> Result<bool, CodecError> {
        read_piece(&mut self.0, out, limit)
    }
}

impl Context {
    fn get(&mut self) -> io::Result<&mut DCtx<'static>> {
        self.0.as_mut().ok_or(io::ErrorKind::NotConnected.into())
    }
}

impl Operation for Context {
    fn run<C: WriteBuf + ?Sized>(
        &mut self,
        input: &mut InBuffer<'_>,
        output: &mut OutBuffer<'_, C>,
    ) -> io::Result<usize> {
        let run = self.get()?.decompress_stream(output, input);
        run.map_err(|code| io::Error::other(get_error_name(code)))
    }

    fn reinit(&mut self) -> io::Result<()> {
        let reset = self.get()?.reset(ResetDirective::SessionOnly);
        reset.map_err(|code| io::Error::other(get_error_name(code)))?;
        Ok(())
    }

    fn finish<C: WriteBuf + ?Sized>(
        &mut self,
        _output: &mut OutBuffer<'_, C>,
        is_frame_done: bool,
    ) -> io::Result<usize> {
        if is_frame_done {
            Ok(0)
        } else {
            Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "incomplete frame",
            ))
        }
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if let Some(context) = self.0.take()
            && context.sizeof() <= MAX_CACHED_BYTES
        {
            CACHED.set(Some(context));
        }
    }
}

pub(super) type Encoder = zstd::stream::write::Encoder<'static, Vec<u8>>;

/// Creates an encoder. If `size` is known, it is stored in the frame header so that readers can
/// allocate less memory.
pub(super) fn encoder(level: Option<i32>, size: Option<usize>) -> io::Result<Encoder> {
    let range = zstd::compression_level_range();
    let level = level
        .unwrap_or(DEFAULT_LEVEL)
        .clamp(*range.start(), *range.end());
    let mut encoder = Encoder::new(Vec::new(), level)?;
    encoder.set_pledged_src_size(size.map(|size| size as u64))?;
    Ok(encoder)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(data: &[u8]) -> Result<Vec<u8>, String> {
        super::super::decompress(crate::codec::Compression::Zstd, data, usize::MAX >> 1)
            .map_err(|error| error.to_string())
    }

    /// Compresses `data` with a window of 2^`log` bytes.
    fn frame(data: &[u8], log: u32) -> Vec<u8> {
        use std::io::Write;
        let mut encoder = encoder(None, None).unwrap();
        encoder.window_log(log).unwrap();
        encoder.write_all(data).unwrap();
        encoder.finish().unwrap()
    }

    fn cached_size() -> Option<usize> {
        let context = CACHED.take();
        let size = context.as_ref().map(DCtx::sizeof);
        CACHED.set(context);
        size
    }

    #[test]
    fn thread_reuses_only_small_contexts() {
        CACHED.set(None);
        let data = vec![7; 300_000];
        assert_eq!(read(&frame(&data, 21)).unwrap(), data);
        let size = cached_size().expect("a context with the default window size is kept");
        assert!(size > 1 << 21, "{size}");
        assert_eq!(read(&frame(&data, 21)).unwrap(), data);
        assert_eq!(cached_size(), Some(size), "the context is reused");
        assert_eq!(read(&frame(&data, 24)).unwrap(), data);
        assert_eq!(cached_size(), None);
    }

    #[test]
    fn reused_context_keeps_no_state_from_the_previous_batch() {
        let one = vec![1; 100_000];
        let two = vec![2; 100_000];
        let first = frame(&one, 21);
        let second = frame(&two, 21);
        for cut in [1, 5, first.len() / 2, first.len() - 1] {
            read(&first[..cut]).unwrap_err();
            assert!(cached_size().is_some(), "this test needs a reused context");
            assert_eq!(read(&second).unwrap(), two);
        }
        let mut damaged = first.clone();
        damaged[8] ^= 0xff;
        let _ = read(&damaged);
        assert_eq!(read(&second).unwrap(), two);
        // Abandon a decoder in the middle of a frame, as happens at the size limit.
        let mut decoder = Decoder::new(&first).ok().unwrap();
        assert!(matches!(
            decoder.read_more(&mut Buffer::fresh(), 10),
            Ok(true)
        ));
        drop(decoder);
        assert_eq!(read(&second).unwrap(), two);
    }
}
