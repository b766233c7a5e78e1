//! Aligns the columns of a table.

/// Aligns `rows` under the words of `heading`. A word that starts with `>` is aligned to the right.
pub fn table(heading: &str, rows: impl Iterator<Item = Vec<String>>) -> Vec<String> {
    let names = heading.split(' ').map(|name| name.trim_start_matches('>').to_owned());
    let rows: Vec<Vec<String>> = [names.collect()].into_iter().chain(rows).collect();
    let column = |(index, name): (usize, &str)| {
        let cells = rows.iter().filter_map(|row| row.get(index));
        (cells.map(|cell| cell.chars().count()).max().unwrap_or(0), name.starts_with('>'))
    };
    let mut columns: Vec<_> = heading.split(' ').enumerate().map(column).collect();
    // The last column is not padded.
    columns.last_mut().into_iter().for_each(|(width, _)| *width = 0);
    let padded = |(cell, &(width, is_right)): (&String, &(usize, bool))| {
        if is_right { format!("{cell:>width$}") } else { format!("{cell:<width$}") }
    };
    let line = |row: &Vec<String>| row.iter().zip(&columns).map(padded).collect::<Vec<_>>();
    rows.iter().map(|row| line(row).join("  ")).collect()
}
