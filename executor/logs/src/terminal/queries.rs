//! Answers the queries that a program sends to its terminal, in place of a real one.
//!
//! Line editors such as Ruby's ask where the cursor is, and wait for the answer before they show a
//! prompt. The position here is an estimate, in which every character is one column wide.

use executor_plugin::TerminalSize;

const ESC: u8 = 0x1b;
const BACKSPACE: u8 = 0x08;
/// Longer sequences are not queries, and are skipped.
const SEQUENCE_MAX: usize = 64;

/// Finds queries in the output of one terminal, also if they are split across reads.
#[derive(Debug)]
pub struct Queries {
    /// The escape sequence that has begun. Empty between sequences.
    sequence: Vec<u8>,
    row: u16,
    column: u16,
}

impl Default for Queries {
    fn default() -> Self {
        Self { sequence: Vec::new(), row: 1, column: 1 }
    }
}

impl Queries {
    /// The size until somebody attaches. It is wide, so that programs wrap few lines of the log.
    pub const SIZE: TerminalSize = TerminalSize { columns: 120, rows: 40 };

    /// Reads the next output, and returns the answers to the queries that end in it.
    pub fn answer(&mut self, output: &[u8]) -> Vec<u8> {
        let mut answers = Vec::new();
        for &byte in output {
            match (self.sequence.as_slice(), byte) {
                (_, ESC) => {
                    self.sequence.clear();
                    self.sequence.push(ESC);
                }
                ([], _) => self.print(byte),
                ([ESC], b'[') => self.sequence.push(byte),
                ([ESC, b'[', ..], b' '..=b'?') if self.sequence.len() < SEQUENCE_MAX => {
                    self.sequence.push(byte);
                }
                ([ESC, b'[', parameters @ ..], _) => {
                    let parameters = str::from_utf8(parameters).unwrap_or_default();
                    answers.extend(self.response(parameters, byte).unwrap_or_default().bytes());
                    let (row, column) = self.moved(parameters, byte);
                    self.place(row, column);
                    self.sequence.clear();
                }
                _ => self.sequence.clear(),
            }
        }
        answers
    }

    /// The start of a sequence whose end has not arrived. A terminal that takes over now needs it,
    /// or nobody would answer that query.
    pub fn unfinished(&self) -> &[u8] {
        &self.sequence
    }

    fn response(&self, parameters: &str, command: u8) -> Option<String> {
        let Self { row, column, .. } = self;
        Some(match (parameters, command) {
            // Device status: no fault.
            ("5", b'n') => "\x1b[0n".to_owned(),
            ("6", b'n') => format!("\x1b[{row};{column}R"),
            ("?6", b'n') => format!("\x1b[?{row};{column}R"),
            // Primary and secondary device attributes: a VT100, so that programs expect little.
            ("" | "0", b'c') => "\x1b[?1;2c".to_owned(),
            (">" | ">0", b'c') => "\x1b[>0;0;0c".to_owned(),
            _ => return None,
        })
    }

    /// The row and the column after a sequence.
    fn moved(&self, parameters: &str, command: u8) -> (u16, u16) {
        let mut numbers = parameters.split(';').map(|text| text.parse().unwrap_or(1).max(1));
        let first = numbers.next().unwrap_or(1);
        match command {
            b'A' => (self.row.saturating_sub(first), self.column),
            b'B' => (self.row.saturating_add(first), self.column),
            b'C' => (self.row, self.column.saturating_add(first)),
            b'D' => (self.row, self.column.saturating_sub(first)),
            b'G' => (self.row, first),
            b'H' | b'f' => (first, numbers.next().unwrap_or(1)),
            _ => (self.row, self.column),
        }
    }

    fn print(&mut self, byte: u8) {
        match byte {
            b'\r' => self.column = 1,
            b'\n' => self.place(self.row + 1, self.column),
            BACKSPACE => self.place(self.row, self.column - 1),
            // The first byte of a character in UTF-8.
            b' '..=b'~' | 0xc0.. => self.place(self.row, self.column + 1),
            _ => {}
        }
    }

    fn place(&mut self, row: u16, column: u16) {
        self.row = row.clamp(1, Self::SIZE.rows);
        self.column = column.clamp(1, Self::SIZE.columns);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_query_is_answered_once_wherever_the_output_is_cut() {
        for (output, expected) in [
            ("\x1b[6n", "\x1b[1;1R"),
            ("one\r\n\x1b[31m▽\x1b[0m\x1b[6n\x1b[1G\x1b[?6n", "\x1b[2;2R\x1b[?2;1R"),
            ("\x1b[999;999H\x1b[6n\x1b[99A\x1b[2D\x1b[6n", "\x1b[40;120R\x1b[1;118R"),
            ("\x1b[5n\x1b[c\x1b[0c\x1b[>c", "\x1b[0n\x1b[?1;2c\x1b[?1;2c\x1b[>0;0;0c"),
            ("\x1b[1\x1b[5n", "\x1b[0n"),
            ("[6n \x1b[16n \x1bc \x1b[6\rn", ""),
        ] {
            for cut in 0..output.len() {
                let (first, second) = output.as_bytes().split_at(cut);
                let mut queries = Queries::default();
                let answers = [queries.answer(first), queries.answer(second)].concat();
                assert_eq!(answers, expected.as_bytes(), "{output:?} at {cut}");
                // A program may echo them.
                assert_eq!(queries.answer(&answers), b"");
            }
        }
    }

    #[test]
    fn an_endless_sequence_is_not_kept() {
        let mut queries = Queries::default();
        queries.answer(b"text\x1b[6");
        assert_eq!(queries.unfinished(), b"\x1b[6");
        queries.answer(&[b'1'; SEQUENCE_MAX]);
        assert_eq!(queries.unfinished(), b"");
    }
}
