//! Reads and writes numbers, texts and lists, little endian. Every length is checked before anything is read.

use super::{DecodeError, EncodeError};

/// The longest name of a cluster or a member.
pub(super) const MAX_TEXT_BYTES: usize = 255;

/// The unread rest of a frame.
#[derive(Clone, Copy)]
pub(super) struct FrameReader<'a>(pub(super) &'a [u8]);

impl<'a> FrameReader<'a> {
    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(taken)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(*taken)
    }

    pub(super) fn u8(&mut self) -> Result<u8, DecodeError> {
        self.array::<1>().map(|[byte]| byte)
    }

    pub(super) fn u16(&mut self) -> Result<u16, DecodeError> {
        self.array().map(u16::from_le_bytes)
    }

    pub(super) fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_le_bytes)
    }

    pub(super) fn u64(&mut self) -> Result<u64, DecodeError> {
        self.array().map(u64::from_le_bytes)
    }

    pub(super) fn text(&mut self) -> Result<String, DecodeError> {
        let length = self.u8()?;
        let bytes = self.take(length.into())?;
        std::str::from_utf8(bytes).map(str::to_owned).map_err(|_| DecodeError::Value("UTF-8 text"))
    }

    /// Reads the header of fixed-size records, and the records. A later version may have made them longer, but they are
    /// never shorter than the `N` bytes that this version knows.
    pub(super) fn records<const N: usize>(&mut self) -> Result<FixedRecords<'a, N>, DecodeError> {
        let size = usize::from(self.u16()?);
        let count = usize::from(self.u16()?);
        let bytes = self.take(size * count)?;
        if count > 0 && size < N {
            return Err(DecodeError::ShortRecord { size, needed: N });
        }
        Ok(FixedRecords { bytes, size: size.max(1) })
    }

    /// Skips records of an unknown kind.
    pub(super) fn skip_records(&mut self) -> Result<(), DecodeError> {
        let size = usize::from(self.u16()?);
        let count = usize::from(self.u16()?);
        self.take(size * count).map(drop)
    }
}

/// Records of a fixed size. This version knows the first `N` bytes of each.
#[derive(Clone, Copy)]
pub(super) struct FixedRecords<'a, const N: usize> {
    bytes: &'a [u8],
    size: usize,
}

impl<'a, const N: usize> FixedRecords<'a, N> {
    pub(super) fn len(&self) -> usize {
        self.bytes.len() / self.size
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &'a [u8; N]> + use<'a, N> {
        // `FrameReader::records` has checked that no record is shorter.
        self.bytes.chunks_exact(self.size).filter_map(<[u8]>::first_chunk)
    }
}

/// Converts a count or a size to the type in which it is sent.
pub(super) fn short(count: usize) -> Result<u16, EncodeError> {
    u16::try_from(count).map_err(|_| EncodeError::TooLong)
}

pub(super) fn put_text(out: &mut Vec<u8>, text: &str) -> Result<(), EncodeError> {
    let length = u8::try_from(text.len()).map_err(|_| EncodeError::LongText)?;
    out.push(length);
    out.extend_from_slice(text.as_bytes());
    Ok(())
}

/// Appends the header of `count` records of `size` bytes.
pub(super) fn put_records(out: &mut Vec<u8>, size: usize, count: usize) -> Result<(), EncodeError> {
    out.extend_from_slice(&short(size)?.to_le_bytes());
    out.extend_from_slice(&short(count)?.to_le_bytes());
    Ok(())
}

pub(super) fn fields(out: &mut Vec<u8>, fields: &[&[u8]]) -> Result<(), EncodeError> {
    for field in fields {
        out.extend_from_slice(field);
    }
    Ok(())
}

/// Appends the same number of bytes for `Some` and `None`, so that the next field has a fixed offset.
pub(super) fn put_option(out: &mut Vec<u8>, number: Option<u64>) {
    out.push(number.is_some().into());
    out.extend_from_slice(&number.unwrap_or_default().to_le_bytes());
}

pub(super) fn option(reader: &mut FrameReader<'_>) -> Result<Option<u64>, DecodeError> {
    let (given, number) = (flag(reader)?, reader.u64()?);
    Ok(given.then_some(number))
}

pub(super) fn flag(reader: &mut FrameReader<'_>) -> Result<bool, DecodeError> {
    match reader.u8()? {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(DecodeError::Value("flag")),
    }
}

/// Copies `N` bytes of a record. The layouts never reach beyond their records.
#[inline(always)]
pub(super) fn part<const N: usize>(record: &[u8], start: usize) -> [u8; N] {
    let mut bytes = [0; N];
    if let Some(part) = record.get(start..start + N) {
        bytes.copy_from_slice(part);
    }
    bytes
}
