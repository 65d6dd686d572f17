//! The Markdown pages: their links lead somewhere, their Rust blocks are doctests, and the guides
//! stay short.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The files below a directory, without build output, hidden directories and symbolic links.
fn files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).expect("a directory") {
        let entry = entry.expect("an entry");
        let (kind, name) = (entry.file_type().expect("a file type"), entry.file_name());
        let is_hidden = name.as_encoded_bytes().starts_with(b".") && name != ".cargo";
        if kind.is_file() {
            found.push(entry.path());
        } else if kind.is_dir() && !is_hidden && name != "target" && name != "corpus" {
            found.extend(files(&entry.path()));
        }
    }
    found
}

fn is_page(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

fn pages() -> impl Iterator<Item = (PathBuf, Page)> {
    files(root()).into_iter().filter(|path| is_page(path)).map(|path| {
        let page = Page::read(&path);
        (path, page)
    })
}

#[derive(Default)]
struct Page {
    anchors: BTreeSet<String>,
    links: Vec<String>,
    /// The info strings of the page's code blocks, such as `rust,no_run`.
    blocks: Vec<String>,
    /// The lines of the shell commands in the code blocks.
    commands: Vec<String>,
}

impl Page {
    fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).expect("a page");
        let (mut page, mut heading) = (Self::default(), String::new());
        let mut code = String::new();
        for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Heading { .. }) => heading.clear(),
                Event::Text(text) | Event::Code(text) => {
                    heading += &text;
                    code += &text;
                }
                Event::End(TagEnd::Heading(_)) => page.add_anchor(&heading),
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push(dest_url.to_string());
                }
                Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) => {
                    page.blocks.push(info.to_string());
                    code.clear();
                }
                Event::End(TagEnd::CodeBlock) => page.add_commands(&code),
                _ => {}
            }
        }
        page
    }

    /// Adds the commands of the latest block. In a `console` block, a command follows a prompt.
    fn add_commands(&mut self, code: &str) {
        let prompt = match self.blocks.last().map(String::as_str) {
            Some("sh" | "shell" | "bash" | "zsh") => "",
            Some("console") => "$ ",
            _ => return,
        };
        let joined = code.replace("\\\n", "");
        let commands = joined.lines().filter_map(|line| line.strip_prefix(prompt));
        self.commands.extend(commands.map(String::from));
    }

    /// Adds the anchor that GitHub gives this heading.
    fn add_anchor(&mut self, heading: &str) {
        let mut slug = heading.to_lowercase().replace(' ', "-");
        slug.retain(|c| c.is_alphanumeric() || "-_".contains(c));
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !self.anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
}

/// Whether a relative link in the file `from` leads to a file, and to a heading if it names one.
fn resolves(from: &Path, link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if path.is_empty() { from.into() } else { from.with_file_name("").join(path) };
    target.exists()
        && (anchor.is_empty() || is_page(&target) && Page::read(&target).anchors.contains(anchor))
}

#[test]
fn relative_links_and_anchors_resolve() {
    let (mut checked, mut broken) = (0, Vec::new());
    for (path, page) in pages() {
        for link in page.links.iter().filter(|link| !link.contains("://")) {
            checked += 1;
            if !resolves(&path, link) {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(checked > 0 && broken.is_empty(), "{broken:#?}");
}

#[test]
fn missing_files_and_headings_are_detected() {
    let readme = root().join("README.md");
    assert!(
        resolves(&readme, "#limits") && resolves(&readme, "docs/reference/cli.md#rumormill-run")
    );
    for link in ["#nowhere", "nowhere.md", "SECURITY.md#nowhere", "Cargo.toml#package"] {
        assert!(!resolves(&readme, link), "{link}");
    }
}

#[test]
fn pages_named_in_code_and_scripts_exist() {
    let (readme, mut checked, mut broken) = (root().join("README.md"), 0, Vec::new());
    for path in files(root()).into_iter().filter(|path| !is_page(path)) {
        let Ok(text) = fs::read_to_string(&path) else { continue };
        let words = text.split(|c: char| !c.is_alphanumeric() && !"/.-_#".contains(c));
        let words = words.map(|word| word.trim_matches(['.', '/']));
        for link in words.filter(|word| word.starts_with("docs/") && word.contains(".md")) {
            checked += 1;
            if !resolves(&readme, link) {
                broken.push(format!("{}: {link}", path.display()));
            }
        }
    }
    assert!(checked > 0 && broken.is_empty(), "{broken:#?}");
}

#[test]
fn every_rust_block_is_a_doctest() {
    let doctests = include_str!("../src/doctests.rs");
    for (path, page) in pages() {
        let name = path.strip_prefix(root()).expect("a path below the root");
        let name = name.to_string_lossy().replace('\\', "/");
        for info in &page.blocks {
            assert!(!info.is_empty(), "{name} has a code block without a language");
            if info.starts_with("rust") {
                let is_tested = ["rust", "rust,no_run", "rust,test_harness"].contains(&&**info);
                assert!(is_tested, "{name} has a block `{info}`");
                assert!(doctests.contains(&format!("\"{name}\"")), "add {name} to src/doctests.rs");
            }
        }
    }
}

/// An interactive zsh, the default shell of macOS, passes a comment to the command as arguments.
#[test]
fn shell_commands_have_no_comments() {
    let mut checked = 0;
    let mut commented = Vec::new();
    for (path, page) in pages() {
        for command in &page.commands {
            checked += 1;
            if command.split_whitespace().any(|word| word.starts_with('#')) {
                commented.push(format!("{}: {command}", path.display()));
            }
        }
    }
    assert!(
        checked > 0 && commented.is_empty(),
        "move these comments into the prose: {commented:#?}"
    );
}

/// A folder's index is its `README.md`, which belongs in the index of the folder above.
#[test]
fn every_page_of_the_manual_is_in_its_index() {
    let mut unlisted = Vec::new();
    for page in files(&root().join("docs")).into_iter().filter(|path| is_page(path)) {
        let levels = if page.ends_with("README.md") { 2 } else { 1 };
        let folder = page.ancestors().nth(levels).expect("a folder");
        let index = folder.join("README.md");
        let is_listed =
            index.exists() && Page::read(&index).links.iter().any(|link| folder.join(link) == page);
        if !is_listed {
            unlisted.push(format!("add {} to {}", page.display(), index.display()));
        }
    }
    assert!(unlisted.is_empty(), "{unlisted:#?}");
}

/// Words are counted as by `wc -w`, so code and the bars of tables count, too.
#[test]
fn the_readme_and_the_paths_keep_their_word_limits() {
    let limits = [
        ("README.md", 1_100),
        ("docs/check", 14_000),
        ("docs/embed", 4_000),
        ("docs/service", 10_000),
        ("docs/agent", 10_000),
    ];
    let count = |page| fs::read_to_string(page).expect("a page").split_whitespace().count();
    let mut too_long = Vec::new();
    for (name, limit) in limits {
        let path = root().join(name);
        let paths = if path.is_dir() { files(&path) } else { vec![path] };
        let words: usize = paths.into_iter().filter(|path| is_page(path)).map(count).sum();
        if words > limit {
            too_long.push(format!("{name} has {words} words, and may have {limit}"));
        }
    }
    assert!(too_long.is_empty(), "see CONTRIBUTING.md#documentation: {too_long:#?}");
}

#[test]
fn every_example_is_in_its_index() {
    let folder = root().join("examples");
    let index = folder.join("README.md");
    let links = Page::read(&index).links;
    let entries = fs::read_dir(&folder).expect("a directory");
    let names = entries.map(|entry| entry.expect("an entry").file_name());
    let visible = names.filter(|name| !name.as_encoded_bytes().starts_with(b"."));
    let manifest = include_str!("../Cargo.toml").lines();
    let nested = manifest.filter_map(|line| line.strip_prefix("path = \"examples/"));
    let nested = nested.map(|path| path.trim_end_matches('"').into());
    for example in visible.chain(nested).filter(|name| name != "README.md") {
        let is_listed = links.iter().any(|link| Path::new(link).starts_with(&example));
        assert!(is_listed, "add {} to {}", example.display(), index.display());
    }
}

#[test]
fn every_benchmark_is_in_its_index_and_only_the_experiments_lack_criterion() {
    let index = fs::read_to_string(root().join("benches/README.md")).expect("a page");
    for (folder, uses_criterion) in [("benches", true), ("experiments", false)] {
        for path in files(&root().join("benches").join(folder)) {
            let name = path.file_stem().expect("a name").display();
            let source = fs::read_to_string(&path).expect("a benchmark");
            let is_in_place = source.contains("criterion_main!") == uses_criterion;
            assert!(is_in_place, "{name} does not belong in benches/{folder}");
            let row = format!("| [`{name}`]({folder}/{name}.rs) |");
            assert!(index.contains(&row), "benches/README.md needs a row that begins with {row}");
        }
    }
}
