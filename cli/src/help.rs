//! The top-level help, which groups the subcommands by use. clap itself lists them under one heading.

use clap::Command;

/// The headings and their subcommands. A build may lack some of these; an empty group is not shown.
const GROUPS: [(&str, &[&str]); 4] = [
    (
        "Run and operate a cluster",
        &[
            "run",
            "status",
            "reachability",
            "members",
            "events",
            "send",
            "kv",
            "publish",
            "subscribe",
            "query",
            "stats",
            "owner",
            "tag",
            "gauge",
            "search",
            "keygen",
            "keys",
            "replay",
        ],
    ),
    ("Check protocols", &["check", "exact", "explore"]),
    ("Simulate", &["simulate", "stress"]),
    ("Try it on this host", &["demo", "cluster"]),
];

/// The heading of all subcommands that are in no group.
const OTHER: &str = "Other";

/// The name and description of the `help` subcommand. It is listed by hand, because clap adds it
/// only during parsing.
const HELP: (&str, &str) = ("help", "Print this message or the help of a subcommand");

/// Replaces the command's flat list of subcommands by a grouped one.
pub(crate) fn grouped(command: Command) -> Command {
    let about = |it: &Command| it.get_about().map(ToString::to_string).unwrap_or_default();
    let visible = command.get_subcommands().filter(|it| !it.is_hide_set());
    let mut rows: Vec<_> = visible.map(|it| (it.get_name(), about(it))).collect();
    rows.push((HELP.0, HELP.1.into()));
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or(0);

    let header = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let group = |heading: &str| {
        let rows = rows.iter().filter(|(name, _)| heading_of(name) == heading);
        let line = |(name, about): &_| format!("\n  {literal}{name:width$}{literal:#}  {about}");
        let lines: String = rows.map(line).collect();
        (!lines.is_empty()).then(|| format!("{header}{heading}:{header:#}{lines}"))
    };
    let headings = GROUPS.iter().map(|(heading, _)| *heading).chain([OTHER]);
    let groups = headings.filter_map(group).collect::<Vec<_>>().join("\n\n");

    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n\
         {{before-help}}{header}Options:{header:#}\n{{options}}"
    );
    command.before_help(groups).help_template(template)
}

/// Whether a build with the default features has this subcommand.
pub(crate) fn is_known(subcommand: &str) -> bool {
    heading_of(subcommand) != OTHER
}

fn heading_of(subcommand: &str) -> &'static str {
    let group = GROUPS.iter().find(|(_, names)| names.contains(&subcommand));
    group.map_or(OTHER, |(heading, _)| heading)
}
