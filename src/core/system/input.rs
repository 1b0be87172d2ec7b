//! Reads the text files that people hand over: from a file, a pipe or standard input, compressed with gzip or not, in UTF-8 or, after
//! a byte order mark, in UTF-16. Callers get UTF-8 without a byte order mark.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};
use std::path::Path;
use std::string::FromUtf8Error;

use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::bufread::MultiGzDecoder;

use super::file::open_regular;
use super::size::human_size;

/// Where a shell puts the pipes of `<(command)`. They have a writer; opening any other FIFO could block forever.
const SHELL_PIPES: [&str; 3] = ["/dev/fd", "/proc/self/fd", "/dev/stdin"];

/// Enough bytes to tell all formats apart.
const SIGNATURE_LENGTH: u64 = 6;

/// How a file is compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Compression {
    Gzip,
    Unsupported {
        description: &'static str,
        advice: &'static str,
    },
}

impl Compression {
    /// Recognises a compressed file by the magic number with which it begins.
    fn detect(start: &[u8]) -> Option<Self> {
        match start {
            [0x1f, 0x8b, ..] => Some(Self::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Self::Unsupported {
                description: "compressed with zstd",
                advice: "unpack it with `zstd -d`",
            }),
            [0xfd, b'7', b'z', b'X', b'Z', ..] => Some(Self::Unsupported {
                description: "compressed with xz",
                advice: "unpack it with `xz -d`",
            }),
            // `BZh`, the block size, and the start of the first block's own magic number.
            [b'B', b'Z', b'h', b'1'..=b'9', b'1', b'A', ..] => Some(Self::Unsupported {
                description: "compressed with bzip2",
                advice: "unpack it with `bzip2 -d`",
            }),
            [b'P', b'K', 3, 4, ..] => Some(Self::Unsupported {
                description: "a zip archive",
                advice: "unpack it with `unzip`",
            }),
            _ => None,
        }
    }
}

/// Returns whether a path is `-` (standard input), or a pipe that a shell has made. Such an input can be read only
/// once.
pub fn is_pipe(path: &Path) -> bool {
    path == Path::new("-") || SHELL_PIPES.iter().any(|folder| path.starts_with(folder))
}

/// Opens a text for reading. `-` is standard input.
pub fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    if path == Path::new("-") {
        decode(io::stdin())
    } else if is_pipe(path) {
        decode(File::open(path)?)
    } else {
        decode(open_regular(path)?)
    }
}

/// Reads a whole text file, unpacked and converted to UTF-8. `max_bytes` limits the size of the result.
///
/// # Errors
/// [`ErrorKind::FileTooLarge`] above the limit; [`ErrorKind::InvalidData`] with advice if it is not a text.
pub fn read_to_string(path: &Path, max_bytes: u64) -> io::Result<String> {
    // One byte more than allowed shows whether the text is too large.
    let mut bytes = Vec::new();
    open(path)?.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        return Err(io::Error::new(
            ErrorKind::FileTooLarge,
            format!("it is larger than {}", human_size(max_bytes)),
        ));
    }

    String::from_utf8(bytes).map_err(|error| not_utf8_error(&error))
}

/// The error for a file that is not UTF-8. It names the line of the first invalid byte.
fn not_utf8_error(error: &FromUtf8Error) -> io::Error {
    let invalid_offset = error.utf8_error().valid_up_to();
    let text_before = String::from_utf8_lossy(&error.as_bytes()[..invalid_offset]);
    let line_number = line_number_at(&text_before, invalid_offset);
    invalid_data(format!(
        "line {line_number} is not UTF-8; save the file as UTF-8"
    ))
}

/// The line that the byte at `offset` is in, counted from 1. Lines may end with LF, CRLF or CR.
pub fn line_number_at(text: &str, offset: usize) -> usize {
    let earlier_text = &text[..offset];
    let cr_line_ends = earlier_text
        .match_indices('\r')
        .filter(|(index, _)| is_cr_line_end(text, *index));
    earlier_text.matches('\n').count() + cr_line_ends.count() + 1
}

/// Replaces each CR that ends a line by itself with LF. All offsets stay the same.
pub fn replace_cr_line_ends(text: &str) -> String {
    let mut replaced = text.to_owned();
    for (index, _) in text.match_indices('\r') {
        if is_cr_line_end(text, index) {
            replaced.replace_range(index..=index, "\n");
        }
    }
    replaced
}

/// Whether the CR at `index` ends a line by itself, and is not part of a CRLF.
fn is_cr_line_end(text: &str, index: usize) -> bool {
    !text[index..].starts_with("\r\n")
}

/// Returns whether a file that begins with these bytes is uncompressed UTF-8, so that more lines can be appended to it.
pub fn is_plain_utf8(file: impl Read) -> io::Result<bool> {
    let (compression, mut content) = peek_compression(file)?;
    // Both byte order marks of UTF-16 begin with a byte that UTF-8 never has.
    let is_utf16 = matches!(content.fill_buf()?, [0xfe | 0xff, ..]);
    Ok(compression.is_none() && !is_utf16)
}

/// Wraps a reader so that it yields UTF-8. If the input is compressed with gzip, it is unpacked first.
fn decode(reader: impl Read + 'static) -> io::Result<Box<dyn BufRead>> {
    let (compression, content) = peek_compression(reader)?;
    if compression != Some(Compression::Gzip) {
        return convert_to_utf8(compression, content);
    }

    let (inner_compression, unpacked) = peek_compression(GzipReader(MultiGzDecoder::new(content)))?;
    convert_to_utf8(inner_compression, unpacked)
}

/// Detects the compression from the first bytes. Also returns a reader that yields the whole input, including those bytes.
fn peek_compression<R: Read>(
    mut reader: R,
) -> io::Result<(Option<Compression>, impl BufRead + use<R>)> {
    let mut start = Vec::new();
    reader
        .by_ref()
        .take(SIGNATURE_LENGTH)
        .read_to_end(&mut start)?;

    let compression = Compression::detect(&start);
    let rewound = Cursor::new(start).chain(BufReader::new(reader));
    Ok((compression, rewound))
}

/// Wraps a reader of a text so that it yields UTF-8 without a byte order mark. The caller has already unpacked one layer of gzip, so
/// any compression is an error.
fn convert_to_utf8(
    compression: Option<Compression>,
    text: impl Read + 'static,
) -> io::Result<Box<dyn BufRead>> {
    match compression {
        None => {
            // Invalid UTF-8 is passed on, so that callers can name its line.
            let decoder = DecodeReaderBytesBuilder::new()
                .utf8_passthru(true)
                .strip_bom(true)
                .build(text);
            Ok(Box::new(BufReader::new(decoder)))
        }
        Some(Compression::Gzip) => Err(invalid_data(
            "it is compressed twice; unpack it with `gzip -d`".to_owned(),
        )),
        Some(Compression::Unsupported {
            description,
            advice,
        }) => Err(invalid_data(format!("it is {description}; {advice}"))),
    }
}

fn invalid_data(message: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message)
}

/// Unpacks gzip. Its errors say that they are about the compression, and what to do.
struct GzipReader<R>(MultiGzDecoder<R>);

impl<R: BufRead> Read for GzipReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof | ErrorKind::InvalidInput => {
                invalid_data(format!("its gzip data is cut off or damaged ({error}); `zcat` prints the part that can be read"))
            }
            _ => error,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::write::GzEncoder;
    use proptest::prelude::*;

    use super::*;

    fn read(bytes: &[u8]) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, bytes).expect("written");
        read_to_string(file.path(), 1 << 20).map_err(|error| error.to_string())
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).expect("written");
        encoder.finish().expect("finished")
    }

    fn encodings(text: &str) -> Vec<Vec<u8>> {
        let with_bom = format!("\u{feff}{text}");
        vec![
            with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            with_bom.into_bytes(),
            text.into(),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 32, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_text_is_the_same_in_each_encoding(rest in "\\PC{0,40}", repeats in 0..400_usize) {
            let text = format!("a: {}", rest.repeat(repeats));
            for bytes in encodings(&text) {
                prop_assert_eq!(read(&bytes), Ok(text.clone()));
                prop_assert_eq!(read(&gzip(&bytes)), Ok(text.clone()));
            }
        }
    }

    #[test]
    fn only_uncompressed_utf8_is_plain() {
        for (bytes, is_plain) in encodings("{}").into_iter().zip([false, false, true, true]) {
            assert_eq!(is_plain_utf8(bytes.as_slice()).unwrap(), is_plain);
            assert!(!is_plain_utf8(gzip(&bytes).as_slice()).unwrap());
        }
    }

    #[test]
    fn what_cannot_be_read_is_named_with_the_fix() {
        let compressed = gzip(b"version: 2\ntasks: []\n");
        for (bytes, message) in [
            (
                &b"a: 1\nb: caf\xe9\n"[..],
                "line 2 is not UTF-8; save the file as UTF-8",
            ),
            (b"\xef\xbb\xbfa: caf\xe9", "line 1 is not UTF-8"),
            (
                b"\x28\xb5\x2f\xfd\x04\x58",
                "it is compressed with zstd; unpack it with `zstd -d`",
            ),
            (
                &compressed[..compressed.len() - 10],
                "its gzip data is cut off or damaged",
            ),
            (&gzip(&compressed), "it is compressed twice"),
            (&gzip(&vec![b'a'; 2 << 20]), "it is larger than 1MiB"),
        ] {
            let error = read(bytes).expect_err(message);
            assert!(error.starts_with(message), "{error}");
        }
    }
}
