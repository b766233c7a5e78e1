//! Files with holes, and their form in a tar file, which is version 1.0 of GNU tar's.
//!
//! The data of such an entry is a map in decimal lines, padded to a block, and then the extents.

use std::{
    io::{self, Read},
    ops::Range,
};

use super::item::BLOCK;

/// The most extents of one file. Later holes are filled.
pub const EXTENTS_MAX: usize = 1 << 20;

/// The parts of a file that hold data, in ascending order. None is empty.
pub type Extents = Vec<Range<u64>>;

/// The map of a file of `size` bytes. An empty extent at the end gives GNU tar the size.
pub(super) fn map(extents: &Extents, size: u64) -> Vec<u8> {
    let pairs = extents.iter().flat_map(|it| [it.start, it.end - it.start]).chain([size, 0]);
    let numbers = [extents.len() as u64 + 1].into_iter().chain(pairs);
    let mut map: Vec<u8> = numbers.flat_map(|number| format!("{number}\n").into_bytes()).collect();
    map.resize(map.len().next_multiple_of(BLOCK), 0);
    map
}

/// Reads the map of a file of `size` bytes. `None` unless it fits the file and the rest of `data`.
pub(super) fn read_map(data: &mut io::Take<impl Read>, size: u64) -> io::Result<Option<Extents>> {
    let (mut numbers, mut number) = (Vec::new(), 0_u64);
    let is_whole =
        |numbers: &[u64]| numbers.first().is_some_and(|count| numbers.len() as u64 > 2 * count);
    while !is_whole(&numbers) {
        let mut block = [0; BLOCK];
        data.read_exact(&mut block)?;
        for byte in block {
            let digit = char::from(byte).to_digit(10);
            let next = digit.and_then(|digit| number.checked_mul(10)?.checked_add(digit.into()));
            match next {
                _ if is_whole(&numbers) => break,
                Some(next) => number = next,
                None if byte != b'\n' => return Ok(None),
                None if numbers.is_empty() && number > EXTENTS_MAX as u64 + 1 => return Ok(None),
                None => numbers.push(std::mem::take(&mut number)),
            }
        }
    }
    let (mut extents, mut end, mut stored) = (Extents::new(), 0, 0);
    for &[start, length] in numbers[1..].as_chunks().0 {
        let next = start.checked_add(length).filter(|next| start >= end && *next <= size);
        let Some(next) = next else { return Ok(None) };
        extents.extend((length > 0).then_some(start..next));
        (end, stored) = (next, stored + length);
    }
    Ok((stored == data.limit()).then_some(extents))
}

/// Reads the data of `extents` with zeros for the holes. It has no end.
pub(super) struct Filled<'a> {
    pub(super) data: &'a mut dyn Read,
    pub(super) extents: &'a [Range<u64>],
    pub(super) offset: u64,
}

impl Read for Filled<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let [first, rest @ ..] = self.extents
            && first.end == self.offset
        {
            self.extents = rest;
        }
        let next = self.extents.first().cloned().unwrap_or(u64::MAX..u64::MAX);
        let count = if self.offset < next.start {
            io::repeat(0).take(next.start - self.offset).read(buffer)?
        } else {
            (&mut self.data).take(next.end - self.offset).read(buffer)?
        };
        self.offset += count as u64;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(map: &[u8], stored: u64, size: u64) -> Option<Extents> {
        let mut block = map.to_vec();
        block.resize(map.len().next_multiple_of(BLOCK), 0);
        read_map(&mut block.chain(io::repeat(1)).take(block.len() as u64 + stored), size).unwrap()
    }

    #[test]
    fn a_map_must_fit_its_file_and_its_data() {
        let many: Extents = (0..200).map(|at| at * 10..at * 10 + 3).collect();
        assert_eq!(read(&map(&many, 5_000), 600, 5_000), Some(many));
        assert_eq!(read(&map(&Extents::new(), 9), 0, 9), Some(Extents::new()));
        for bad in [
            "1\n8\n4\n",
            "1\n0\n3\n",
            "2\n4\n2\n5\n2\n",
            "1\n18446744073709551615\n4\n",
            "99999999999\n",
            "1\n-1\n4\n",
        ] {
            assert_eq!(read(bad.as_bytes(), 4, 10), None, "{bad:?}");
        }
    }

    #[test]
    fn holes_read_as_zeros() {
        let mut bytes = Vec::new();
        let filled = Filled { data: &mut &b"abc"[..], extents: &[1..3, 3..4], offset: 0 };
        filled.take(6).read_to_end(&mut bytes).unwrap();
        assert_eq!(bytes, b"\0abc\0\0");
    }
}
