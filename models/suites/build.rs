//! Generates the code for mutation testing. It copies the protocols of `rumormill-protocols`, and
//! inserts deliberate (*seeded*) bugs that can be switched on at run time. See `src/bugs.rs`.

#[path = "src/bugs"]
mod bugs {
    #[expect(unreachable_pub, reason = "the library includes this file, too")]
    pub(crate) mod list;
}

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{env, fs};

use bugs::list::{BUGS, Bug};
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The protocols whose seeded copies `src/framework/spreaders.rs` needs, even without the feature `all`.
const DEMO_FILES: [&str; 2] = ["protocols/periodic_gossip.rs", "protocols/renyi_erdos.rs"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=src/bugs");
    let core = core_sources(Path::new(&env::var("CARGO_MANIFEST_DIR")?));
    let mut bugs = Bugs::new();
    for (number, bug) in BUGS.iter().enumerate() {
        if core.join(bug.file).exists() {
            bugs.entry(bug.file).or_default().push((number, bug));
        } else {
            report(bug, "is expected in the missing file");
        }
    }
    // Maps a file to its protocol's top-level file. For example, a bug in `protocols/map/pass.rs`
    // belongs to `protocols/map.rs`.
    let protocol = |file: &&str| {
        let depth = if file.starts_with("driver/session/") { 3 } else { 2 };
        let names: Vec<_> = file.trim_end_matches(".rs").split('/').take(depth).collect();
        format!("{}.rs", names.join("/"))
    };
    let mut protocols: BTreeSet<String> = bugs.keys().map(protocol).collect();
    if env::var_os("CARGO_FEATURE_ALL").is_none() {
        protocols.retain(|file| DEMO_FILES.contains(&file.as_str()));
    }
    let mut modules = String::new();
    for file in &protocols {
        modules += &from_outside(&module(&core, file, &bugs)?);
    }
    fs::write(Path::new(&env::var("OUT_DIR")?).join("bugs.rs"), modules)?;
    Ok(())
}

/// The bugs of each file, with their numbers.
type Bugs<'a> = BTreeMap<&'a str, Vec<(usize, &'a Bug)>>;

/// Generates a module that holds the copy of a file, with its seeded bugs.
///
/// If all submodules of the file are public, only the submodules with bugs are copied, and the rest
/// are reused from the core. Otherwise all submodules are copied, since they share private types.
fn module(core: &Path, file: &str, bugs: &Bugs<'_>) -> Result<String, Box<dyn Error>> {
    let path = core.join(file);
    println!("cargo:rerun-if-changed={}", path.display());
    let text = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    // A checkout may have CRLF line endings. The bugs' patterns are string literals, in which rustc
    // always uses LF, so they would not match without this conversion.
    let text = text.replace("\r\n", "\n");
    let code = text.split("#[cfg(test)]").next().unwrap_or_default();
    let code = bugs.get(file).map_or_else(|| Ok(code.into()), |bugs| seeded(code, bugs))?;
    let folder = file.trim_end_matches(".rs");
    let name = Path::new(folder).file_name().unwrap_or_default().display();
    let is_whole = code.lines().any(|line| line.starts_with("mod "));
    let mut module = format!("pub mod {name} {{\n");
    let mut copied = Vec::new();
    for line in code.lines() {
        let part = line.strip_suffix(';').map(|line| line.trim_start_matches("pub "));
        match part.and_then(|line| line.strip_prefix("mod ")) {
            Some(part) => {
                let file = format!("{folder}/{part}.rs");
                if is_whole || bugs.contains_key(&*file) {
                    module += &self::module(core, &file, bugs)?;
                    copied.push(part);
                }
            }
            None => writeln!(module, "{line}")?,
        }
    }
    module += "}\n";
    let of_the_core = format!("crate::{}::", folder.replace('/', "::"));
    let copy = format!("crate::bugs::{name}::");
    if is_whole {
        return Ok(module.replace(&of_the_core, &copy));
    }
    let replaced = copied.iter().fold(module, |module, part| {
        module.replace(&format!("{of_the_core}{part}::"), &format!("{copy}{part}::"))
    });
    Ok(replaced)
}

/// Finds the directory with the protocols' sources, through the entry `machines` in this package.
///
/// In a published package, that entry is a directory. In a Git checkout, it is a symbolic link.
/// Where symbolic links are not supported, Git writes a text file that holds the link's target.
fn core_sources(here: &Path) -> PathBuf {
    let link = here.join("machines");
    match fs::read_to_string(&link) {
        Ok(target) => here.join(target.trim()),
        Err(_) => link,
    }
}

/// Returns `code` with the bugs inserted: each affected function selects its body at run time. Bugs
/// that no longer match the source are all reported before the build fails.
fn seeded(code: &str, bugs: &[(usize, &Bug)]) -> Result<String, Box<dyn Error>> {
    let bodies = bodies(code)?;
    let mut arms = vec![String::new(); bodies.len()];
    let mut numbers = vec![Vec::new(); bodies.len()];
    for (number, bug) in bugs {
        match wrong_body(code, &bodies, bug) {
            Ok((index, body)) => {
                writeln!(arms[index], "{number} => {body}")?;
                numbers[index].push(number);
            }
            Err(misfit) => report(bug, misfit),
        }
    }
    let mut chosen = code.to_owned();
    let functions = bodies.iter().zip(arms).zip(numbers);
    for ((body, arms), numbers) in functions.rev().filter(|(_, numbers)| !numbers.is_empty()) {
        let right = &code[body.clone()];
        let selected = format!("crate::bugs::enter(&{numbers:?})");
        let body_of_all = format!("{{ match {selected} {{\n{arms}_ => {right}\n}} }}");
        chosen.replace_range(body.clone(), &body_of_all);
    }
    Ok(chosen)
}

fn report(Bug { name, right, file, .. }: &Bug, misfit: &str) {
    println!(
        "cargo::error=the seeded bug `{name}` no longer fits: {right:?} {misfit} core/protocols/src/{file}; correct it in models/suites/src/bugs/list/"
    );
}

/// Applies a bug to `code`. Returns the index of the one function that changes, and its new body.
/// `right` holds the ranges of the original function bodies.
fn wrong_body(
    code: &str,
    right: &[Range<usize>],
    bug: &Bug,
) -> Result<(usize, String), &'static str> {
    if code.matches(bug.right).count() != 1 {
        return Err("must stand exactly once in");
    }
    let with_bug = code.replace(bug.right, bug.wrong);
    let wrong = bodies(&with_bug).map_err(|_| "must leave the brackets balanced in")?;
    let differs = |index: &usize| code[right[*index].clone()] != with_bug[wrong[*index].clone()];
    let different: Vec<usize> = (0..right.len().min(wrong.len())).filter(differs).collect();
    match different[..] {
        [index] if right.len() == wrong.len() => {
            Ok((index, with_bug[wrong[index].clone()].to_owned()))
        }
        _ => Err("must be in one function of"),
    }
}

/// The ranges of the bodies of functions, with their braces.
fn bodies(code: &str) -> Result<Vec<Range<usize>>, Box<dyn Error>> {
    let mut found = Vec::new();
    find_bodies(code.parse()?, &mut found);
    Ok(found)
}

fn find_bodies(tokens: TokenStream, found: &mut Vec<Range<usize>>) {
    let mut in_signature = false;
    for token in tokens {
        match token {
            TokenTree::Ident(word) if word == "fn" => in_signature = true,
            TokenTree::Punct(end) if end.as_char() == ';' => in_signature = false,
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace && in_signature => {
                found.push(group.span().byte_range());
                in_signature = false;
            }
            TokenTree::Group(group) if !in_signature => find_bodies(group.stream(), found),
            _ => {}
        }
    }
}

/// The modules that a copied protocol stack must import from the other copies, instead of from the
/// core. A bug in such a layer then also takes effect in the stack.
const LAYERS: [(&str, &str); 7] = [
    ("protocols", "fanout"),
    ("protocols", "periodic_gossip::{self,"),
    ("protocols", "membership"),
    ("protocols", "reach::{self,"),
    ("stacks", "partial_view"),
    ("stacks", "delivery"),
    ("stacks", "provider"),
];

/// Adapts the paths of the code to this package: `crate` becomes `rumormill_protocols`, except for the
/// [`LAYERS`].
fn from_outside(code: &str) -> String {
    let code = LAYERS.iter().fold(code.to_owned(), |code, (folder, layer)| {
        code.replace(&format!("crate::{folder}::{layer}"), &format!("crate::bugs::{layer}"))
    });
    code.replace("crate::", "rumormill_protocols::")
        .replace("rumormill_protocols::bugs::", "crate::bugs::")
}
