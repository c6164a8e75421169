//! Vector as programs save them: NumPy arrays and raw little-endian files, a vector for each round.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::Path;

use quorate_protocols::job::Manifest;

use super::FileFault;
use super::vectors::{EncodedLine, FileVector};
use crate::values::VectorEncoder;

/// How a NumPy file begins.
const NUMPY: &[u8] = b"\x93NUMPY";
/// Bytes read at a time. They stay in the processor's cache, and hold whole blocks of the encoder for every size of number.
const BLOCK: usize = 4 * size_of::<f64>() * crate::numbers::BLOCK;
/// Most bytes of a NumPy file's header; those of plain arrays have about a hundred.
const MAX_HEADER: usize = 64 << 10;

/// A file whose numbers lie one after the other.
pub(super) struct Array {
    file: File,
    number: Number,
    /// Vector of a vector.
    len: u64,
    /// Vectors that are left.
    left: u64,
    next: u64,
}

/// How a number is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Number {
    kind: ArrayType,
    bytes: usize,
    big_endian: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ArrayType {
    Signed,
    Unsigned,
    Real,
}

impl Array {
    /// The array in a file; `None` when it is none.
    pub(super) fn open(path: &Path, dim: u64) -> Result<Option<Self>, FileFault> {
        let mut file = File::open(path)?;
        let end = path.extension().and_then(|end| end.to_str()).map(str::to_ascii_lowercase);
        let raw = match end.as_deref() {
            Some("f32") => Some((ArrayType::Real, 4)),
            Some("f64") => Some((ArrayType::Real, 8)),
            Some("i32") => Some((ArrayType::Signed, 4)),
            Some("i64") => Some((ArrayType::Signed, 8)),
            _ => None,
        };
        let (number, shape) = match raw {
            Some((kind, bytes)) => (Number { kind, bytes, big_endian: false }, None),
            None => match numpy_header(&mut file)? {
                Some((number, shape)) => (number, Some(shape)),
                None => return Ok(None),
            },
        };
        let start = file.stream_position()?;
        let bytes = file.metadata()?.len().saturating_sub(start);
        let size = number.bytes as u64;
        let (rows, len) = match shape.as_deref() {
            None => {
                let row = dim.saturating_mul(size).max(1);
                if bytes == 0 || !bytes.is_multiple_of(row) {
                    return Err(FileFault::new(format!(
                        "it has {bytes} bytes, but each vector of {dim} numbers of {size} bytes needs {row}; check the job's \
                         dim and the file extension"
                    )));
                }
                (bytes / row, dim)
            }
            Some([len]) => (1, *len),
            Some([rows, len]) => (*rows, *len),
            // The weights of one layer after the other, as one vector.
            Some([]) => (1, 1),
            Some(shape) => {
                return Err(FileFault::new(format!(
                    "it has {} dimensions; provide one vector, or one row for each round",
                    shape.len()
                )));
            }
        };
        if rows.checked_mul(len).and_then(|count| count.checked_mul(size)) != Some(bytes) {
            return Err(FileFault::new(
                "it is truncated or contains more than one array; save it again",
            ));
        }
        Ok(Some(Self { file, number, len, left: rows, next: 1 }))
    }

    /// Numbers of a vector.
    pub(super) const fn len(&self) -> u64 {
        self.len
    }

    /// The next vector and its row, from 1; `None` after the last.
    pub(super) fn next(&mut self) -> Result<Option<(u64, FileVector)>, FileFault> {
        if self.left == 0 {
            return Ok(None);
        }
        let mut numbers = self.number.allocate(self.count()?);
        let place = self.read_row(&mut numbers, |_| {})?;
        Ok(Some((place, numbers)))
    }

    /// Encodes the next vector for an exact job while it is read, so that its numbers are never in memory together.
    pub(super) fn encode_next(
        &mut self,
        job: &Manifest,
        rows: u64,
    ) -> Result<Option<EncodedLine>, FileFault> {
        if self.left == 0 {
            return Ok(None);
        }
        let len = self.count()?;
        let mut encoder = VectorEncoder::new(job, rows, len);
        let mut numbers = self.number.allocate(len.min(BLOCK / self.number.bytes));
        let line = self.read_row(&mut numbers, |numbers| {
            numbers.values().blocks().for_each(|block| encoder.add(&block));
            match numbers {
                FileVector::Integers(values) => values.clear(),
                FileVector::Singles(values) => values.clear(),
                FileVector::Doubles(values) => values.clear(),
            }
        })?;
        Ok(Some(EncodedLine { line, len, given: encoder.finish(0) }))
    }

    /// Returns the numbers of a vector. The file was measured, so no more is asked for than it has.
    fn count(&self) -> Result<usize, FileFault> {
        let len = usize::try_from(self.len).ok();
        len.filter(|len| len.checked_mul(self.number.bytes).is_some())
            .ok_or_else(|| FileFault::new("a vector does not fit into memory"))
    }

    /// Appends the next vector to `numbers`, calls `each` after every block of the file, and returns the row.
    fn read_row(
        &mut self,
        numbers: &mut FileVector,
        mut each: impl FnMut(&mut FileVector),
    ) -> Result<u64, FileFault> {
        let mut rest = self.count()? * self.number.bytes;
        let mut block = vec![0; rest.min(BLOCK)];
        let mut fits = true;
        while rest > 0 {
            let (now, _) = block.split_at_mut(rest.min(BLOCK));
            self.file.read_exact(now)?;
            fits &= self.number.read(now, numbers);
            each(numbers);
            rest -= now.len();
        }
        let place = self.next;
        (self.left, self.next) = (self.left - 1, place + 1);
        if !fits {
            return Err(FileFault::new(format!("row {place} has a number beyond 2^63")));
        }
        Ok(place)
    }
}

impl Number {
    /// Returns an empty vector with room for `len` such numbers.
    fn allocate(self, len: usize) -> FileVector {
        match (self.kind, self.bytes) {
            (ArrayType::Real, 4) => FileVector::Singles(Vec::with_capacity(len)),
            (ArrayType::Real, _) => FileVector::Doubles(Vec::with_capacity(len)),
            _ => FileVector::Integers(Vec::with_capacity(len)),
        }
    }

    /// Appends the numbers in `bytes`; false when one is too large.
    fn read(self, bytes: &[u8], to: &mut FileVector) -> bool {
        let little = !self.big_endian;
        let words = bytes.chunks_exact(self.bytes).map(|word| {
            let byte = |to: u64, byte: &u8| to << 8 | u64::from(*byte);
            if little { word.iter().rev().fold(0, byte) } else { word.iter().fold(0, byte) }
        });
        match to {
            // Most files: no work on each byte.
            FileVector::Singles(to) if little => {
                to.extend(bytes.as_chunks().0.iter().map(|word| f32::from_le_bytes(*word)));
            }
            FileVector::Doubles(to) if little => {
                to.extend(bytes.as_chunks().0.iter().map(|word| f64::from_le_bytes(*word)));
            }
            FileVector::Singles(to) => {
                let single = |word| f32::from_bits(u32::try_from(word).unwrap_or_default());
                to.extend(words.map(single));
            }
            FileVector::Doubles(to) => to.extend(words.map(f64::from_bits)),
            FileVector::Integers(to) if self.kind == ArrayType::Signed => {
                // The sign is the first bit that was written.
                let spare = 64 - 8 * self.bytes;
                to.extend(words.map(|word| (word << spare).cast_signed() >> spare));
            }
            FileVector::Integers(to) => {
                let before = to.len();
                to.extend(words.map_while(|word| i64::try_from(word).ok()));
                return to.len() - before == bytes.len() / self.bytes;
            }
        }
        true
    }
}

/// The kind of number and the shape that a NumPy file declares, which then stands at its first number; `None`
/// for another file, which then stands at its beginning.
///
/// The format: <https://numpy.org/doc/stable/reference/generated/numpy.lib.format.html>.
fn numpy_header(file: &mut File) -> Result<Option<(Number, Vec<u64>)>, FileFault> {
    let mut start = Vec::with_capacity(12);
    file.take(12).read_to_end(&mut start)?;
    let Some([major, _, rest @ ..]) = start.strip_prefix(NUMPY) else {
        file.seek(SeekFrom::Start(0))?;
        return Ok(None);
    };
    let unknown =
        || FileFault::new("its NumPy header cannot be read: save it again with numpy.save");
    let (len, after) = match (major, rest) {
        (1, [a, b, ..]) => (usize::from(u16::from_le_bytes([*a, *b])), 10),
        (2 | 3, [a, b, c, d]) => {
            (usize::try_from(u32::from_le_bytes([*a, *b, *c, *d])).map_err(|_| unknown())?, 12)
        }
        _ => return Err(unknown()),
    };
    if len > MAX_HEADER {
        return Err(unknown());
    }
    file.seek(SeekFrom::Start(after))?;
    let mut header = vec![0; len];
    file.read_exact(&mut header)?;
    let header = String::from_utf8(header).map_err(|_| unknown())?;
    let field = |name: &str| {
        let (_, value) = header.split_once(&format!("'{name}':"))?;
        Some(value.trim_start())
    };
    let of_text = |value: &str| value.strip_prefix('\'')?.split('\'').next().map(str::to_owned);
    let Some(descr) = field("descr").and_then(of_text) else {
        return Err(FileFault::new("its array has named fields: save one plain array"));
    };
    let number = Number::parse(&descr).ok_or_else(|| {
        FileFault::new(format!(
            "its numbers are of type {descr}: convert them with astype(\"float32\")"
        ))
    })?;
    let shape = field("shape").and_then(|value| value.strip_prefix('(')?.split(')').next());
    let sizes =
        shape.ok_or_else(unknown)?.split(',').map(str::trim).filter(|size| !size.is_empty());
    let shape: Vec<u64> = sizes.map(str::parse).collect::<Result<_, _>>().map_err(|_| unknown())?;
    let by_columns = field("fortran_order").is_some_and(|value| value.starts_with("True"));
    if by_columns && shape.iter().filter(|size| **size > 1).count() > 1 {
        return Err(FileFault::new(
            "its array is in column-major order; save numpy.ascontiguousarray(...) of the array",
        ));
    }
    Ok(Some((number, shape)))
}

impl Number {
    /// NumPy's name of a type, such as `<f4`.
    fn parse(descr: &str) -> Option<Self> {
        let big_endian = descr.starts_with('>');
        let rest = descr.strip_prefix(['<', '>', '|', '='])?;
        let kind = match rest.chars().next()? {
            'f' => ArrayType::Real,
            'i' => ArrayType::Signed,
            'u' => ArrayType::Unsigned,
            _ => return None,
        };
        let bytes = rest.get(1..)?.parse().ok()?;
        let known: &[usize] = if kind == ArrayType::Real { &[4, 8] } else { &[1, 2, 4, 8] };
        known.contains(&bytes).then_some(Self { kind, bytes, big_endian })
    }
}

/// A vector as a NumPy file.
#[must_use]
pub fn to_numpy(values: &[f64]) -> Vec<u8> {
    let header =
        format!("{{'descr': '<f8', 'fortran_order': False, 'shape': ({},), }}", values.len());
    // The numbers begin at a multiple of 64, the header ends with a line break.
    let len = (NUMPY.len() + 4 + header.len() + 1).next_multiple_of(64) - NUMPY.len() - 4;
    let mut out = Vec::with_capacity(128 + 8 * values.len());
    out.extend(NUMPY);
    out.extend([1, 0]);
    out.extend(u16::try_from(len).unwrap_or(u16::MAX).to_le_bytes());
    out.extend(format!("{header:<width$}\n", width = len - 1).bytes());
    values.iter().for_each(|value| out.extend(value.to_le_bytes()));
    out
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::{ReadOptions, VectorFile};
    use super::*;

    fn numpy(descr: &str, shape: &str, fortran: bool, data: &[u8]) -> Vec<u8> {
        let order = if fortran { "True" } else { "False" };
        let header =
            format!("{{'descr': '{descr}', 'fortran_order': {order}, 'shape': {shape}, }}");
        let len = u16::try_from(header.len()).unwrap().to_le_bytes();
        [NUMPY, &[1, 0], &len, header.as_bytes(), data].concat()
    }

    fn read(name: &str, bytes: &[u8], dim: u64) -> Result<Vec<Vec<f64>>, String> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(name);
        fs::write(&path, bytes).unwrap();
        let mut file = VectorFile::open(&path, &ReadOptions::default(), dim)
            .map_err(|error| error.to_string())?;
        let mut all = Vec::new();
        while let Some((place, numbers)) =
            file.next(all.is_empty(), true).map_err(|error| error.to_string())?
        {
            assert_eq!(place, all.len() as u64 + 1);
            all.push(match numbers {
                FileVector::Integers(values) => values.iter().map(|value| *value as f64).collect(),
                FileVector::Singles(values) => {
                    values.iter().map(|value| f64::from(*value)).collect()
                }
                FileVector::Doubles(values) => values,
            });
        }
        Ok(all)
    }

    #[test]
    fn arrays_of_every_type_are_read_as_they_are_meant() {
        let three = vec![vec![1.0, -2.0, 3.0]];
        let singles: Vec<u8> = [1f32, -2.0, 3.0].iter().flat_map(|v| v.to_le_bytes()).collect();
        let doubles: Vec<u8> = [1f64, -2.0, 3.0].iter().flat_map(|v| v.to_be_bytes()).collect();
        let longs: Vec<u8> = [1i64, -2, 3].iter().flat_map(|v| v.to_le_bytes()).collect();
        let shorts: Vec<u8> = [1i16, -2, 3].iter().flat_map(|v| v.to_be_bytes()).collect();
        for (descr, data) in [
            ("<f4", &singles),
            (">f8", &doubles),
            ("<i8", &longs),
            (">i2", &shorts),
            ("|i1", &vec![1, 254, 3]),
        ] {
            assert_eq!(
                read("a.npy", &numpy(descr, "(3,)", false, data), 3),
                Ok(three.clone()),
                "{descr}"
            );
        }
        assert_eq!(read("a.f32", &singles, 3), Ok(three.clone()));
        assert_eq!(read("a.i64", &longs, 3), Ok(three.clone()));
        assert_eq!(read("a.csv", b"1;-2.0;3\n", 3), Ok(three.clone()));
        let again = super::to_numpy(&three[0]);
        assert_eq!((again.len(), read("a.npy", &again, 3)), (128 + 24, Ok(three.clone())));
        // A row for each round.
        let rows = numpy("|u1", "(2, 3)", false, &[1, 2, 3, 4, 5, 255]);
        assert_eq!(read("a.npy", &rows, 3), Ok(vec![vec![1.0, 2.0, 3.0], vec![4.0, 5.0, 255.0]]));
        assert_eq!(read("a.i64", &[longs.clone(), longs].concat(), 3).map(|all| all.len()), Ok(2));
    }

    #[test]
    fn what_is_no_vector_is_refused_with_a_remedy() {
        let data = [0u8; 24];
        for (name, bytes, what) in [
            ("a.npy", numpy("<f4", "(2, 3)", true, &data), "ascontiguousarray"),
            ("a.npy", numpy("<f4", "(7,)", false, &data), "truncated"),
            ("a.npy", numpy("<f4", "(1, 2, 3)", false, &data), "3 dimensions"),
            ("a.npy", numpy("<c8", "(3,)", false, &data), "astype"),
            ("a.npy", numpy("<f4", "(6,)", false, &data)[..20].to_vec(), ""),
            ("a.npy", b"\x93NUMPY\x09\x00\x00\x00\x00\x00".to_vec(), "numpy.save"),
            ("a.f32", data[..22].to_vec(), "22 bytes"),
            ("a.npy", numpy("<u8", "(1,)", false, &[255; 8]), "beyond 2^63"),
        ] {
            let error = read(name, &bytes, 3).unwrap_err();
            assert!(error.contains(what) && error.contains(name), "{what}: {error}");
        }
    }
}
