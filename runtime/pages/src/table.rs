//! Renders a table column by column, so that each heading stands beside its value.

use core::fmt::{self, Display};

use maud::{Html, Output, ToHtml, html};

use crate::Clean;

/// A table with one row for each `Row`. It has no header if no column has a name.
#[must_use]
pub struct HtmlTable<'a, Row> {
    /// Each row with its cells so far.
    rows: Vec<(&'a Row, Vec<Html>)>,
    header: Vec<Html>,
    has_header: bool,
    is_grid: bool,
}

impl<'a, Row> HtmlTable<'a, Row> {
    /// Begins a table without columns.
    pub fn new(rows: impl IntoIterator<Item = &'a Row>) -> Self {
        let rows = rows.into_iter().map(|row| (row, Vec::new())).collect();
        Self { rows, header: Vec::new(), has_header: false, is_grid: false }
    }

    /// Draws the cells as a grid of signs.
    pub fn into_grid(self) -> Self {
        Self { is_grid: true, ..self }
    }

    /// Adds the column that names the rows.
    pub fn heading<T: Display>(self, name: &str, value: impl Fn(&'a Row) -> T) -> Self {
        self.cells(name, |row| html! { th scope="row" { (clean(value(row))) } })
    }

    /// Adds a column of text.
    pub fn text<T: Display>(self, name: &str, value: impl Fn(&'a Row) -> T) -> Self {
        self.markup(name, |row| clean(value(row)))
    }

    /// Adds a column of text that must stay on one line.
    pub fn line<T: Display>(self, name: &str, value: impl Fn(&'a Row) -> T) -> Self {
        self.cells(name, |row| html! { td.events { (clean(value(row))) } })
    }

    /// Adds a column of figures, aligned on the right.
    pub fn number<T: Display>(self, name: &str, value: impl Fn(&'a Row) -> T) -> Self {
        self.add_column(name, Some("n"), |row| html! { td.n { (clean(value(row))) } })
    }

    /// Adds a column whose contents the caller renders.
    pub fn markup<T: ToHtml>(self, name: &str, content: impl Fn(&'a Row) -> T) -> Self {
        self.cells(name, |row| html! { td { (content(row)) } })
    }

    /// Adds a column whose whole cells the caller renders.
    pub fn cells(self, name: &str, cell: impl Fn(&'a Row) -> Html) -> Self {
        self.add_column(name, None, cell)
    }

    fn add_column(
        mut self,
        name: &str,
        class: Option<&str>,
        cell: impl Fn(&'a Row) -> Html,
    ) -> Self {
        self.header.push(html! { th scope="col" class=[class] { (Clean(name)) } });
        self.has_header |= !name.is_empty();
        for (row, cells) in &mut self.rows {
            cells.push(cell(row));
        }
        self
    }
}

fn clean(value: impl Display) -> String {
    Clean(&value.to_string()).to_string()
}

impl<Row> ToHtml for HtmlTable<'_, Row> {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! {
            div.scroll {
                table class=[self.is_grid.then_some("grid")] {
                    @if self.has_header { thead { tr { @for name in &self.header { (name) } } } }
                    tbody { @for (_, cells) in &self.rows { tr { @for cell in cells { (cell) } } } }
                }
            }
        });
    }
}

impl<Row> Display for HtmlTable<'_, Row> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_html().into_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_values_stay_text() {
        let table = HtmlTable::new(&["<b>"]).heading("<", |row| row).number("&", |row| row);
        assert_eq!(
            table.text("", |row| row).line("", |row| row).to_string(),
            "<div class=\"scroll\"><table><thead><tr><th scope=\"col\">&lt;</th><th scope=\"col\" class=\"n\">&amp;</th>\
             <th scope=\"col\"></th><th scope=\"col\"></th></tr></thead><tbody><tr><th scope=\"row\">&lt;b&gt;</th>\
             <td class=\"n\">&lt;b&gt;</td><td>&lt;b&gt;</td><td class=\"events\">&lt;b&gt;</td></tr></tbody></table></div>"
        );
    }
}
