//! Tests that the HTML report of `rumormill check` shows the failures of a model check.

use roxmltree::{Document, Node, ParsingOptions};
use rumormill_suites::{Suite, catalogue};

use super::*;

const SUITE: &str = "renyi-erdos-3";

/// A change that breaks a report, and words that the page must have about it.
type Corruption = (fn(&mut Report), &'static str);

fn suite() -> Suite {
    catalogue().into_iter().find(|suite| suite.name == SUITE).expect("a suite of that name")
}

/// The results of a suite that holds.
fn checked() -> (Report, Answers) {
    let (suite, limits) = (suite(), Limits::default());
    let report = suite.run(limits, &mut |_| {}).expect("a world that can be explored");
    let answers = ask(&suite, &report, limits).expect("a world that can be explored");
    (report, answers)
}

fn section(suite: &str, about: &str, completion: Completion) -> Section {
    Section { suite: suite.into(), about: about.into(), assumptions: Vec::new(), completion }
}

/// Renders and parses the page, and passes the document to `look`. Void elements such as `<meta>`
/// are closed first, so that an XML parser accepts the page.
fn parse(sections: &[Section], look: impl Fn(&Document<'_>)) {
    let text = page(sections, 1.0).into_string();
    let closed: String = text.split_inclusive('>').map(close).collect();
    let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
    let document = Document::parse_with_options(&closed, options);
    look(&document.unwrap_or_else(|error| panic!("{error} in {closed}")));
}

/// Closes an element that has no end in HTML.
fn close(piece: &str) -> String {
    match piece.strip_suffix('>') {
        Some(tag) if tag.starts_with("<meta ") => format!("{tag}/>"),
        _ => piece.into(),
    }
}

fn is_of(node: &Node<'_, '_>, class: &str) -> bool {
    node.attribute("class").is_some_and(|classes| classes.split(' ').any(|one| one == class))
}

/// All text within the first element of this class.
fn text_of(document: &Document<'_>, class: &str) -> String {
    let found = document.descendants().find(|node| is_of(node, class));
    let within = found.into_iter().flat_map(|node| node.descendants());
    within.filter(Node::is_text).filter_map(|node| node.text()).collect()
}

fn heading(document: &Document<'_>) -> String {
    let found = document.descendants().find(|node| node.has_tag_name("h1"));
    found.and_then(|node| node.text()).expect("a heading").into()
}

#[test]
fn a_page_without_failures_shows_none() {
    let (report, answers) = checked();
    let sections = [section(SUITE, "as it is", Completion::Checked(Box::new(report), answers))];
    parse(&sections, |document| {
        assert_eq!(heading(document), "Everything holds");
        assert_eq!(text_of(document, "troubles"), "");
        let in_legend = |node: &Node<'_, '_>| {
            node.ancestors().any(|around| around.attribute("id") == Some("legend"))
        };
        assert!(document.descendants().all(|node| !is_of(&node, "fails") || in_legend(&node)));
    });
}

#[test]
fn symmetry_is_no_failure() {
    let (mut report, _) = checked();
    report.second_opinions.clear();
    report.stands_for = (report.states + 1, report.transitions + 1);
    report.expected = Some(report.stands_for);
    assert!(report.holds());
    let completion = Completion::Checked(Box::new(report), Answers::NoGoal);
    parse(&[section(SUITE, "by symmetry", completion)], |document| {
        assert_eq!(heading(document), "Everything holds");
        assert_eq!(text_of(document, "troubles"), "");
    });
}

#[test]
fn failures_come_before_anything_else() {
    let (sound, _) = checked();
    let claim = sound.properties[0].claim;
    let doctored: [Corruption; 9] = [
        (|report| report.properties[0].holds = false, claim),
        (|report| report.bugs[0].caught = false, "is not caught"),
        (|report| report.second_opinions[0].agrees = false, "breadth first, disagrees"),
        (|report| report.second_opinions.clear(), "No other program"),
        (|report| report.expected = Some((1, 2)), "count 1 states and 2 transitions"),
        (|report| report.every_fault_struck = false, "never occurred"),
        (|report| report.overflow = 1234, "1,234 steps reached a limit"),
        (|report| report.astray = 1, "outside the cluster"),
        (
            |report| {
                let evidence = report.bugs.iter_mut().find_map(|bug| bug.evidence.as_mut());
                evidence.expect("a counterexample").difference = Some("step 7 departs".into());
            },
            "does not replay: step 7 departs",
        ),
    ];
    for (spoil, words) in doctored {
        let mut report = sound.clone();
        spoil(&mut report);
        assert!(!report.holds(), "{words}");
        let completion = Completion::Checked(Box::new(report), Answers::NoGoal);
        parse(&[section(SUITE, "spoilt", completion)], |document| {
            assert_eq!(heading(document), "1 of 1 suites fail");
            let troubles = text_of(document, "troubles");
            assert!(troubles.contains(SUITE) && troubles.contains(words), "{troubles}");
        });
    }
}

#[test]
fn a_failing_property_shows_its_run() {
    let (mut report, _) = checked();
    let shown = report.bugs.iter().find_map(|bug| bug.evidence.clone());
    report.properties[0].holds = false;
    report.properties[0].evidence = shown;
    let completion = Completion::Checked(Box::new(report), Answers::NoGoal);
    parse(&[section(SUITE, "spoilt", completion)], |document| {
        assert_eq!(text_of(document, "verdict"), "does not hold");
        let run = document.descendants().find(|node| node.has_attribute("open"));
        assert!(run.is_some_and(|run| run.has_tag_name("details")));
    });
}

#[test]
fn incomplete_suites_come_first() {
    let completion = Completion::Incomplete("incomplete: 7 states were found".into());
    let (report, _) = checked();
    let asked =
        Completion::Checked(Box::new(report), Answers::Incomplete("too many states".into()));
    parse(&[section("vast", "too large", completion), section(SUITE, "", asked)], |document| {
        assert_eq!(heading(document), "Nothing fails, 1 suite incomplete");
        let troubles = text_of(document, "troubles");
        for words in ["vast", "7 states were found", "There are no exact answers"] {
            assert!(troubles.contains(words), "{words} in {troubles}");
        }
    });
}

#[test]
fn text_from_elsewhere_is_escaped() {
    let hostile = "\"'><script>alert(1)</script>&amp;<b>";
    let (mut report, answers) = checked();
    let run = report.bugs.iter_mut().find_map(|bug| bug.evidence.as_mut());
    let run = run.expect("a counterexample");
    run.story[0] = format!("  1. {hostile}; {hostile}");
    run.difference = Some(hostile.into());
    report.suite = hostile.into();
    report.properties[0].notion = hostile.into();
    let completion = Completion::Checked(Box::new(report), answers);
    parse(&[section(hostile, hostile, completion)], |document| {
        let scripts = document.descendants().filter(|node| node.has_tag_name("script")).count();
        assert_eq!(scripts, 1, "the page's own");
        assert!(document.descendants().all(|node| !node.has_tag_name("b")));
        let all: String = document.descendants().filter_map(|node| node.text()).collect();
        assert!(all.contains(hostile));
    });
}
