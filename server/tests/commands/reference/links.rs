//! Checks that the links of the manual lead somewhere, and that readers can find every page.

use std::collections::BTreeSet;

use super::{list_pages, read_file, repository_path};

/// Pages outside `docs` that link to the manual.
const OTHER_PAGES: [&str; 6] =
    ["README.md", "SECURITY.md", "CONTRIBUTING.md", "CHANGELOG.md", "PATENTS.md", "tfhe/README.md"];

/// Returns the lines of a page that are outside its code blocks.
fn list_prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}

/// Returns the anchors of a page's headings, as GitHub forms them.
fn list_anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for line in list_prose(page).filter(|line| line.starts_with('#')) {
        let title = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let plain = title.replace(|c: char| !c.is_alphanumeric() && !matches!(c, '-' | '_'), "");
        let (mut anchor, mut repeats) = (plain.clone(), 0);
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{plain}-{repeats}");
        }
    }
    anchors
}

/// Returns the targets of a page's links to files of the repository.
fn list_links(page: &str) -> impl Iterator<Item = &str> {
    let links = list_prose(page).flat_map(|line| line.split("](").skip(1));
    links.filter_map(|rest| Some(rest.split_once(')')?.0)).filter(|link| !link.contains(':'))
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let mut broken = Vec::new();
    for name in list_pages("docs").into_iter().chain(OTHER_PAGES.map(str::to_owned)) {
        let page = repository_path(&name);
        for link in list_links(&read_file(&page)) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let is_found = target.exists()
                && (anchor.is_empty() || list_anchors(&read_file(&target)).contains(anchor));
            if !is_found {
                broken.push(format!("{name}: {link}"));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn every_page_is_in_the_table_of_contents_and_the_debian_package() {
    let (contents, package) = (read_file("docs/SUMMARY.md"), read_file("server/Cargo.toml"));
    let listed: Vec<String> = list_links(&contents).map(|link| format!("docs/{link}")).collect();
    for page in list_pages("docs").into_iter().filter(|page| page != "docs/SUMMARY.md") {
        assert!(listed.contains(&page), "add {page} to docs/SUMMARY.md");
        let files = format!("\"../{}/*.md\"", page.rsplit_once('/').unwrap().0);
        assert!(package.contains(&files), "add {files} to the assets in server/Cargo.toml");
    }
}

#[test]
fn links_and_headings_in_code_blocks_do_not_count() {
    let page = "# Use `--a_b`?\n[a](a.md#b), [c](https://c)\n```\n# d [e](e.md)\n```\n## Use --a_b";
    assert_eq!(Vec::from_iter(list_anchors(page)), ["use---a_b", "use---a_b-1"]);
    assert_eq!(Vec::from_iter(list_links(page)), ["a.md#b"]);
}
