//! `rumormill check --report`: the page, as a browser without a network reads it.

use std::collections::HashSet;
use std::fs;

use roxmltree::{Document, Node, ParsingOptions};
use serde_json::Value;

use crate::process::{finish, folder, start};

/// Suites with faults, draws, rounds, goals and bugs, all of them small.
const SUITES: [&str; 4] = ["renyi-erdos-3", "push-finite-3", "push-chance-3", "lockstep-pull-4"];

/// Closes a `<meta>` tag, so that an XML parser accepts the page.
fn close(piece: &str) -> String {
    match piece.strip_suffix('>') {
        Some(tag) if tag.starts_with("<meta ") => format!("{tag}/>"),
        _ => piece.into(),
    }
}

/// The path of a folder that does not exist yet, inside the test's folder.
fn within(test: &str) -> String {
    folder(test).join("report").into_os_string().into_string().expect("a path of ASCII")
}

/// All text on the page.
fn words(document: &Document<'_>) -> String {
    let texts = document.descendants().filter_map(|node| node.text());
    texts.collect::<Vec<_>>().join("\u{1f}")
}

#[test]
fn the_page_is_well_formed_complete_and_needs_nothing_else() {
    let folder = within("report");
    let mut arguments = vec!["check", "--json", "--report", &folder];
    arguments.extend(SUITES);
    let finished = finish(&arguments);
    assert_eq!(finished.code, Some(0), "{finished:?}");
    assert!(finished.err.contains("index.html"), "{finished:?}");
    let page = fs::read_to_string(format!("{folder}/index.html")).expect("the page");
    assert!(page.starts_with("<!DOCTYPE html>"), "{page}");
    let closed: String = page.split_inclusive('>').map(close).collect();
    let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
    let document = Document::parse_with_options(&closed, options).expect("a well-formed page");

    assert_self_contained(&document, &page);
    assert_references_resolve(&document);
    assert_names_everything(&words(&document), &finished.json());
    // The page quotes a path that has a space.
    let unquoted = words(&document).replace('\'', "");
    assert!(unquoted.contains(&arguments[3..].join(" ")), "the command that prints it");
}

/// Asserts that the page loads no external resource.
fn assert_self_contained(document: &Document<'_>, page: &str) {
    let namespaces = page.replace("http://www.w3.org/2000/svg", "");
    assert!(!namespaces.contains("http://") && !namespaces.contains("https://"));
    assert!(!page.contains("@import") && !page.contains("<link"));
    assert_eq!(page.matches("url(").count(), page.matches("url(#").count());
    assert!(document.descendants().all(|node| !node.has_attribute("src")));
}

/// Asserts that all ids are unique, and that each reference names one of them.
fn assert_references_resolve(document: &Document<'_>) {
    let mut names = HashSet::new();
    for name in document.descendants().filter_map(|node| node.attribute("id")) {
        assert!(names.insert(name), "{name} twice");
    }
    for node in document.descendants().filter(Node::is_element) {
        for attribute in node.attributes() {
            let (key, value) = (attribute.name(), attribute.value());
            let marker = || value.strip_prefix("url(#").and_then(|rest| rest.strip_suffix(')'));
            let wanted = match key {
                "href" => Some(value.strip_prefix('#').expect("a place on the page")),
                _ => marker(),
            };
            assert!(wanted.is_none_or(|wanted| names.contains(wanted)), "{key}={value}");
        }
    }
}

/// Asserts that the text of the page names each suite and seeded bug, and each property that can fail.
fn assert_names_everything(words: &str, reports: &Value) {
    let reports = reports.as_array().expect("a list");
    assert_eq!(reports.len(), SUITES.len());
    let assert_shown = |value: &Value| {
        let text = value.as_str().expect("a text");
        assert!(words.contains(text), "{text}");
    };
    for report in reports {
        assert_shown(&report["suite"]);
        assert_shown(&report["about"]);
        for property in report["properties"].as_array().expect("a list") {
            assert_shown(&property["claim"]);
            assert_shown(&property["notion"]);
        }
        for bug in report["bugs"].as_array().expect("a list") {
            ["bug", "thought", "file"].into_iter().for_each(|key| assert_shown(&bug[key]));
        }
    }
}

#[test]
fn the_page_shows_which_suites_are_incomplete() {
    let folder = within("report-incomplete");
    let finished = finish(&["check", "push-3", "--max-states", "7", "--report", &folder]);
    assert_eq!(finished.code, Some(3), "{finished:?}");
    let page = fs::read_to_string(format!("{folder}/index.html")).expect("the page");
    assert!(page.contains("<h1>Nothing fails, 1 suite incomplete</h1>"), "{page}");
}

#[test]
fn a_new_check_removes_the_page_of_an_earlier_one() {
    let earlier = folder("report-earlier");
    fs::write(earlier.join("index.html"), "everything held").expect("a file");
    let path = earlier.to_str().expect("a path of ASCII");
    let mut running = start(&["check", "--report", path]);
    running.wait_for_stdout("states");
    running.end("INT");
    assert!(!earlier.join("index.html").exists());
}

#[test]
fn a_folder_that_cannot_be_created_is_an_error_before_the_check() {
    let file = folder("report-in-a-file").join("file");
    fs::write(&file, "").expect("a file");
    let path = file.to_str().expect("a path of ASCII");
    assert!(finish(&["check", "push-3", "--report", path]).error().contains("report"));
}
